import { createHash } from 'node:crypto';
import { createReadStream, existsSync, readFileSync } from 'node:fs';
import { copyFile, open, readdir, rm, stat, symlink, writeFile } from 'node:fs/promises';
import { basename, dirname, join, relative, resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { isFile, replaceFile } from '@circlet/common';
import { abandonedDrafts, keepAlive, ownerTag } from '@circlet/common/shared-cache';
import { rename, tryFileLock } from '@circlet/common/system';
import { makeFolder } from '@circlet/common/internal/folders';
import { isCommitHash } from './name.ts';

const LOCK_POLL_MS = 100;

/**
 * One model's folder in the cache of huggingface_hub, whose layout and locks this class follows so that both share their files:
 *
 *     models--OWNER--NAME/blobs/ETAG              the contents of a file
 *     models--OWNER--NAME/snapshots/COMMIT/FILE   a link to a blob
 *     models--OWNER--NAME/refs/REVISION           the commit of a branch or tag
 *     models--OWNER--NAME/.no_exist/COMMIT/FILE   an empty file, for a file that the commit does not have
 *     .locks/models--OWNER--NAME/ETAG.lock
 */
export class ModelCache {
  readonly folder: string;

  constructor(cache: string, repo: string) {
    this.folder = join(cache, `models--${repo.replace('/', '--')}`);
  }

  snapshotPath(commit: string, file: string): string {
    return join(this.folder, 'snapshots', commit, file);
  }

  /** Returns the path of a cached file, null for a file that is known not to exist, and undefined when only the hub can tell. */
  find(commit: string | null, file: string): string | null | undefined {
    if (commit === null) return undefined;
    if (existsSync(this.snapshotPath(commit, file))) return this.snapshotPath(commit, file);
    return existsSync(join(this.folder, '.no_exist', commit, file)) ? null : undefined;
  }

  readRef(revision: string): string | null {
    try {
      const commit = readFileSync(join(this.folder, 'refs', revision), 'utf8').trim();
      return isCommitHash(commit) ? commit : null;
    } catch {
      return null;
    }
  }

  async writeRef(revision: string, commit: string): Promise<void> {
    if (this.readRef(revision) !== commit) await this.#writeHint(join('refs', revision), commit);
  }

  markMissing(commit: string, file: string): Promise<void> {
    return this.#writeHint(join('.no_exist', commit, file), '');
  }

  /**
   * Adds a file to a snapshot. Unless its blob exists, one process runs `download` while the others wait for it.
   * Where `flock` does not keep them apart, each downloads a copy of its own.
   *
   * @param download Completes the file at the given path, which may hold what an interrupted download has left.
   */
  async add(
    { commit, file, etag }: { readonly commit: string; readonly file: string; readonly etag: string },
    download: (partial: string) => Promise<void>,
    onWait: () => void,
  ): Promise<string> {
    const [blob, link] = [join(this.folder, 'blobs', etag), this.snapshotPath(commit, file)];
    const lock = join(dirname(this.folder), '.locks', basename(this.folder), `${etag}.lock`);
    for (const path of [blob, link, lock]) makeFolder(dirname(path));
    await using handle = await open(lock, 'a+', 0o664);
    await lockFile(handle.fd, onWait);
    if (existsSync(link)) return link;
    if (!existsSync(blob)) await downloadBlob(blob, download);
    // Where a symbolic link cannot be created or followed, the snapshot gets a copy of the blob.
    await replaceFile(link, (draft) =>
      symlink(relative(dirname(link), blob), draft)
        .then(() => stat(draft))
        .catch(() => copyFile(blob, draft)),
    );
    return link;
  }

  /** Links the files that another cache has of a commit into this one, so that all of them lie in one folder. */
  async borrow(other: ModelCache, commit: string): Promise<void> {
    for (const file of await readdir(other.snapshotPath(commit, ''), { recursive: true }).catch(() => [])) {
      const [target, link] = [resolve(other.snapshotPath(commit, file)), this.snapshotPath(commit, file)];
      if (existsSync(link) || !isFile(target)) continue;
      makeFolder(dirname(link));
      await replaceFile(link, (draft) => symlink(target, draft).catch(() => copyFile(target, draft)));
    }
  }

  /** Records a ref or a missing file. That only saves a later request, so a failure to write is ignored. */
  async #writeHint(name: string, text: string): Promise<void> {
    const path = join(this.folder, name);
    try {
      makeFolder(dirname(path));
      await replaceFile(path, (partial) => writeFile(partial, text));
    } catch {
      // The Hub is asked again.
    }
  }
}

/** Downloads into a private file, which continues a download that has failed or whose process was killed. */
async function downloadBlob(blob: string, download: (partial: string) => Promise<void>): Promise<void> {
  // A failed download leaves `unowned` for any process to resume. A killed one leaves its own file, an abandoned draft.
  const [partial, unowned] = [`${blob}.${ownerTag()}.incomplete`, `${blob}.incomplete`];
  for (const leftover of [unowned, ...(await abandonedDrafts(dirname(blob), basename(blob)))]) {
    // Of several processes that rename a file, only one succeeds.
    await rename(leftover, partial).catch(() => undefined);
  }
  // The file is touched regularly, so that other processes do not take it for abandoned.
  using _heartbeat = keepAlive(partial);
  try {
    await download(partial);
    // On NFS, replacing a finished blob would fail the reads of other hosts.
    if (!existsSync(blob)) await rename(partial, blob);
  } catch (error) {
    // The failure does not matter if another process has finished the blob.
    if (existsSync(blob)) return;
    await rename(partial, unowned).catch(() => undefined);
    throw error;
  } finally {
    await rm(partial, { force: true });
  }
}

/** Returns the checksum of a file in the form of `etag`: a SHA-256, or the id of a Git blob. */
export async function checksumOf(path: string, etag: string): Promise<string> {
  const hash =
    etag.length === 64 ? createHash('sha256') : createHash('sha1').update(`blob ${(await stat(path)).size}\0`);
  for await (const chunk of createReadStream(path)) hash.update(chunk as Buffer);
  return hash.digest('hex');
}

/** Takes a lock that the kernel releases when the file is closed or its process dies, if the file system has locks. */
async function lockFile(descriptor: number, onWait: () => void): Promise<void> {
  for (let numTries = 0; !tryFileLock(descriptor); numTries += 1) {
    if (numTries === 0) onWait();
    await sleep(LOCK_POLL_MS);
  }
}
