// Writes the log: one file of JSON lines for each process, $NULL_GPU_LOG/PID.jsonl. src/log.ts reads it.
#include <fcntl.h>
#include <limits.h>
#include <pthread.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "null-gpu.h"

static int log_file = -1;

static void open_log(void) {
  const char *folder = getenv("NULL_GPU_LOG");
  if (folder == NULL || *folder == '\0') return;
  char path[PATH_MAX];
  snprintf(path, sizeof path, "%s/%d.jsonl", folder, getpid());
  log_file = open(path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0644);
  if (log_file < 0) fail("cannot open the log %s: %m", path);
}

bool is_logging(void) {
  static pthread_once_t once = PTHREAD_ONCE_INIT;
  pthread_once(&once, open_log);
  return log_file >= 0;
}

void log_event(const char *kind, int gpu, const char *fields, ...) {
  if (!is_logging()) return;

  char details[512];
  va_list arguments;
  va_start(arguments, fields);
  vsnprintf(details, sizeof details, fields, arguments);
  va_end(arguments);

  // One write for each line keeps the lines of different threads apart.
  char line[600];
  int length = snprintf(line, sizeof line, "{\"kind\":\"%s\",\"gpu\":%d%s%s}\n", kind, gpu, *details == '\0' ? "" : ",", details);
  if (write(log_file, line, (size_t)length) != length) fail("cannot write the log: %m");
}

void fail(const char *format, ...) {
  va_list arguments;
  va_start(arguments, format);
  fputs("null GPU: ", stderr);
  vfprintf(stderr, format, arguments);
  fputs("\n", stderr);
  va_end(arguments);
  abort();
}
