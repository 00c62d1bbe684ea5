"""Mounts a folder with the limits of a service that Debian lacks: stand-in-mount.py KIND FOLDER MOUNT_POINT"""

import errno
import os
import sys
import time

import fusepy

kind, store, mount_point = sys.argv[1:]


def refuse(code):
    raise fusepy.FuseOSError(code)


class Plain(fusepy.Operations):
    use_ns = flag_nullpath_ok = True
    mkdir, rmdir, readlink, chmod, unlink = os.mkdir, os.rmdir, os.readlink, os.chmod, os.unlink

    def __call__(self, call, path, *rest):
        return super().__call__(call, store + (path or ""), *rest)

    def getattr(self, path, file=None):
        found = os.lstat(path) if file is None else os.fstat(file)
        facts = {key: getattr(found, key) for key in ("st_mode", "st_nlink", "st_size", "st_uid", "st_gid")}
        return {**facts, "st_mtime": found.st_mtime_ns}

    def readdir(self, path, file):
        return [".", "..", *os.listdir(path)]

    def utimens(self, path, times=None):
        os.utime(path, ns=times)

    def symlink(self, path, target):
        os.symlink(target, path)

    def link(self, path, source):
        refuse(errno.ENOSYS)

    def rename(self, old, new):
        os.rename(old, store + new)

    def create(self, path, mode):
        return os.open(path, os.O_RDWR | os.O_CREAT, mode)

    def open(self, path, flags):
        return os.open(path, flags & ~os.O_APPEND)

    def read(self, path, size, offset, file):
        return os.pread(file, size, offset)

    def write(self, path, data, offset, file):
        return os.pwrite(file, data, offset)

    def truncate(self, path, size, file=None):
        os.truncate(path, size)

    def release(self, path, file):
        os.close(file)


class Slow(Plain):
    """Uploads a changed file when it is closed or renamed, as s3fs does."""

    changed = set()

    def write(self, path, data, offset, file):
        self.changed.add(file)
        return super().write(path, data, offset, file)

    def flush(self, path, file):
        if file in self.changed:
            self.changed.discard(file)
            time.sleep(0.1)

    def rename(self, old, new):
        time.sleep(0.1)
        super().rename(old, new)


class Gcsfuse(Plain):
    """Renames no folder that holds files."""

    def rename(self, old, new):
        if not os.path.islink(old) and os.path.isdir(old) and os.listdir(old):
            refuse(errno.EMFILE)
        super().rename(old, new)


class Mountpoint(Plain):
    """Writes a file once and in order, until it is flushed. It is mounted with --allow-delete and --allow-overwrite."""

    finished = set()

    def rename(self, old, new):
        refuse(errno.ENOSYS)

    def link(self, path, other):
        refuse(errno.EPERM)

    symlink = chmod = utimens = link

    def open(self, path, flags):
        if flags & os.O_ACCMODE and not flags & os.O_TRUNC:
            refuse(errno.EPERM)
        return super().open(path, flags)

    def write(self, path, data, offset, file):
        if file in self.finished or offset != os.fstat(file).st_size:
            refuse(errno.EINVAL)
        return super().write(path, data, offset, file)

    def fsync(self, path, only_data, file):
        self.finished.add(file)

    def release(self, path, file):
        self.finished.discard(file)
        super().release(path, file)


class WriteOnce(Mountpoint):
    """Mountpoint without those flags."""

    def open(self, path, flags):
        return refuse(errno.EPERM) if flags & os.O_ACCMODE else super().open(path, flags)

    def unlink(self, path):
        refuse(errno.EPERM)


options = dict(foreground=True, hard_remove=True, atomic_o_trunc=True, big_writes=True, attr_timeout=0, entry_timeout=0)
fusepy.FUSE(globals()[kind](), mount_point, **options)
