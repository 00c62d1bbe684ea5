// Stands in for a network disk, when it is loaded with LD_PRELOAD. Reads of a file whose path contains the text in
// $DISK/failing fail with EIO, and those of one whose path contains the text in $DISK/stalled wait.
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

static int is(const char *state, int descriptor) {
  char name[4096], text[256] = {0}, path[4096] = {0};
  snprintf(name, sizeof name, "%s/%s", getenv("DISK"), state);
  int file = open(name, O_RDONLY);
  if (file < 0) return 0;
  ssize_t length = read(file, text, sizeof text - 1);
  close(file);
  snprintf(name, sizeof name, "/proc/self/fd/%d", descriptor);
  return length > 0 && readlink(name, path, sizeof path - 1) > 0 && strstr(path, text) != NULL;
}

ssize_t pread64(int descriptor, void *into, size_t count, off64_t offset) {
  while (is("stalled", descriptor)) usleep(100000);
  if (!is("failing", descriptor)) return syscall(SYS_pread64, descriptor, into, count, offset);
  errno = EIO;
  return -1;
}

ssize_t pread(int descriptor, void *into, size_t count, off_t offset) { return pread64(descriptor, into, count, offset); }
