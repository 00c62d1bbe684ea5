// Lets the asynchronous copies between pinned memory and the device arrive as late as CUDA allows: when the host learns, from
// an event or a wait, that they have ended. Until then a download's destination holds NaN, and an upload's source must not change.
#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#include "null-gpu.h"

typedef struct LateCopy {
  char *host;
  size_t bytes;
  bool is_upload;
  uint64_t number;
  struct LateCopy *next;
  // What the copy transfers.
  char contents[];
} LateCopy;

// The oldest copy comes first.
static LateCopy *pending;
static pthread_mutex_t pending_lock = PTHREAD_MUTEX_INITIALIZER;

static char *host_side(const Work *copy) { return gpu_of_address(copy->to) < 0 ? copy->to : (char *)copy->from; }

bool is_late_copy(const Work *work) {
  return work->kind == COPY && gpu_of_address(host_side(work)) < 0 && !is_pageable(work) && !is_timing();
}

void begin_late_copy(const Work *work, uint64_t number) {
  LateCopy *copy = malloc(sizeof *copy + work->bytes);
  if (copy == NULL) fail("cannot hold back a copy of %zu bytes", work->bytes);
  *copy = (LateCopy){host_side(work), work->bytes, .is_upload = gpu_of_address(work->to) >= 0, number};
  memcpy(copy->contents, copy->host, copy->bytes);
  // These bytes are NaN in every float type, and -1 as integers.
  if (!copy->is_upload) memset(copy->host, 0xff, copy->bytes);
  pthread_mutex_lock(&pending_lock);
  LateCopy **link = &pending;
  while (*link != NULL) link = &(*link)->next;
  *link = copy;
  pthread_mutex_unlock(&pending_lock);
}

// Ends the copies up to the number `latest` whose host memory overlaps the range.
static void end_copies(uint64_t latest, uintptr_t start, uintptr_t end) {
  pthread_mutex_lock(&pending_lock);
  for (LateCopy **link = &pending, *copy; (copy = *link) != NULL;) {
    if (copy->number > latest || (uintptr_t)copy->host >= end || (uintptr_t)copy->host + copy->bytes <= start) {
      link = &copy->next;
      continue;
    }
    if (!copy->is_upload) memcpy(copy->host, copy->contents, copy->bytes);
    else if (memcmp(copy->host, copy->contents, copy->bytes) != 0)
      fail("the host changed the source of an upload of %zu bytes before it knew that the copy had ended", copy->bytes);
    *link = copy->next;
    free(copy);
  }
  pthread_mutex_unlock(&pending_lock);
}

Status host_has_seen(uint64_t latest) {
  end_copies(latest, 0, UINTPTR_MAX);
  return SUCCESS;
}

void end_copies_before(const Work *work, uint64_t latest) {
  const char *host = host_side(work);
  if (gpu_of_address(host) < 0 && host != NULL) end_copies(latest, (uintptr_t)host, (uintptr_t)host + work->bytes);
}
