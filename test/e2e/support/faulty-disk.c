// Stands in for a network disk, when it is loaded with LD_PRELOAD. Reads of a file whose path contains the text in
// $DISK/failing fail with $DISK_ERRNO or EIO, and those of one whose path contains the text in $DISK/stalled wait.
// Two offsets may follow the text, and limit that to a range of bytes. Each process is spared its first $DISK_AFTER faults.
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

static int is(const char *state, int descriptor, long offset, long count) {
  char name[4096], line[512] = {0}, text[256], path[4096] = {0};
  snprintf(name, sizeof name, "%s/%s", getenv("DISK"), state);
  int file = open(name, O_RDONLY);
  if (file < 0) return 0;
  syscall(SYS_read, file, line, sizeof line - 1);
  close(file);
  long begin = 0, end = 1L << 60;
  if (sscanf(line, "%255s %ld %ld", text, &begin, &end) < 1 || offset >= end || offset + count <= begin) return 0;
  snprintf(name, sizeof name, "/proc/self/fd/%d", descriptor);
  return readlink(name, path, sizeof path - 1) > 0 && strstr(path, text) != NULL;
}

static int fails(int descriptor, long offset, long count) {
  static int num_faults;
  while (is("stalled", descriptor, offset, count)) usleep(100000);
  if (!is("failing", descriptor, offset, count)) return 0;
  if (__sync_fetch_and_add(&num_faults, 1) < atoi(getenv("DISK_AFTER") ?: "0")) return 0;
  errno = getenv("DISK_ERRNO") ? atoi(getenv("DISK_ERRNO")) : EIO;
  return 1;
}

ssize_t pread64(int descriptor, void *into, size_t count, off64_t offset) {
  return fails(descriptor, offset, count) ? -1 : syscall(SYS_pread64, descriptor, into, count, offset);
}

ssize_t pread(int descriptor, void *into, size_t count, off_t offset) { return pread64(descriptor, into, count, offset); }

ssize_t read(int descriptor, void *into, size_t count) {
  long offset = lseek(descriptor, 0, SEEK_CUR);
  return offset >= 0 && fails(descriptor, offset, count) ? -1 : syscall(SYS_read, descriptor, into, count);
}
