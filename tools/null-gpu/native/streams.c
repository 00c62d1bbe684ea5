// Keeps streams and events, and their time. Device memory is written at once, but each piece of work occupies its stream for as
// long as the NULL_GPU_*_US variables say, and events and waits obey that. Without those variables, streams are always idle.
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "null-gpu.h"

struct Stream {
  // When the work that has been queued will be finished.
  double done_us;
  // The graph that records this stream's work instead, if there is one.
  Graph *capture;
};

typedef struct {
  double done_us;
} Event;

// The driver queues about this many launches, and then makes the host wait.
enum { QUEUE_LENGTH = 1024 };

static Stream default_stream;
static double queue_done_us[QUEUE_LENGTH], all_done_us;
static unsigned num_queued;
static pthread_mutex_t clock_lock = PTHREAD_MUTEX_INITIALIZER;
static double kernel_us, product_us, copied_mb_us, image_us;

__attribute__((constructor)) static void read_speeds(void) {
  kernel_us = number_setting("NULL_GPU_KERNEL_US", 0);
  product_us = number_setting("NULL_GPU_PRODUCT_US", 0);
  image_us = number_setting("NULL_GPU_BATCH_NORM_IMAGE_US", 0);
  copied_mb_us = number_setting("NULL_GPU_COPIED_MB_US", 0);
}

static Stream *or_default(Stream *stream) { return stream == NULL ? &default_stream : stream; }
static double later(double a, double b) { return a > b ? a : b; }

double now_us(void) {
  struct timespec time;
  clock_gettime(CLOCK_MONOTONIC, &time);
  return time.tv_sec * 1e6 + time.tv_nsec / 1e3;
}

static void wait_until(double us) {
  time_t seconds = (time_t)(us / 1e6);
  struct timespec time = {seconds, (long)((us - seconds * 1e6) * 1e3)};
  while (now_us() < us) clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &time, NULL);
}

// Does what the work does to memory, and returns how long it would take a device.
static double perform(const Work *work) {
  if (work->kind == NOTHING) return 0;
  if (work->kind == GRAPH) return sum_over_nodes(work->graph, perform);
  if (work->kind == COPY || work->kind == FILL) write_memory(work);
  bool crosses_bus = work->kind == COPY && (gpu_of_address(work->to) < 0 || gpu_of_address(work->from) < 0);
  if (work->kind == PRODUCT) return product_us + image_us * work->num_images;
  return crosses_bus ? copied_mb_us * work->bytes / 1e6 : kernel_us;
}

static double num_kernels(const Work *work) {
  return work->kind == GRAPH ? sum_over_nodes(work->graph, num_kernels) : work->kind == KERNEL || work->kind == PRODUCT;
}

Status submit(Stream *stream, Work work) {
  stream = or_default(stream);
  bool writes_memory = work.kind == COPY || work.kind == FILL;
  if (writes_memory && !has_valid_addresses(&work)) return ERROR_INVALID_VALUE;
  if (stream->capture != NULL) {
    add_node(stream->capture, work);
    return SUCCESS;
  }
  if (writes_memory) end_copies_before(&work, stream->done_us);
  double duration_us = perform(&work);

  pthread_mutex_lock(&clock_lock);
  double begin_us = later(stream->done_us, now_us()), end_us = begin_us + duration_us;
  double *slot = &queue_done_us[num_queued++ % QUEUE_LENGTH], slot_free_us = *slot;
  stream->done_us = *slot = end_us;
  all_done_us = later(all_done_us, stream->done_us);
  pthread_mutex_unlock(&clock_lock);

  if (is_logging()) {
    char times[TEXT_SIZE];
    snprintf(times, sizeof times, "\"beginUs\":%.0f,\"endUs\":%.0f", begin_us, end_us);
    // Kernel names are C identifiers, which need no escaping. Mangled names can be very long, so they are cut.
    if (writes_memory) log_write(&work, times);
    else log_event("launch", current_gpu(), "%s,\"numKernels\":%.0f,\"kernel\":\"%.400s\"", times, num_kernels(&work), work.name);
  }
  if (is_late_copy(&work)) begin_late_copy(&work, end_us);
  // CUDA returns from a copy into pageable memory only when it is complete.
  bool is_blocking = work.kind == COPY && gpu_of_address(work.to) < 0 && is_pageable(&work);
  wait_until(is_blocking ? end_us : slot_free_us);
  return SUCCESS;
}

// Streams.

Status cuStreamCreate(Stream **stream, unsigned flags) {
  *stream = calloc(1, sizeof **stream);
  return SUCCESS;
}

Status cuStreamCreateWithPriority(Stream **stream, unsigned flags, int priority) { return cuStreamCreate(stream, flags); }

Status cuCtxGetStreamPriorityRange(int *least, int *greatest) {
  *least = 0;
  *greatest = -5;
  return SUCCESS;
}

Status cudaDeviceGetStreamPriorityRange(int *least, int *greatest) {
  return cuCtxGetStreamPriorityRange(least, greatest);
}

static Status query(double done_us) { return now_us() < done_us ? ERROR_NOT_READY : host_has_seen(done_us); }

Status cuStreamQuery(Stream *stream) { return query(or_default(stream)->done_us); }

// The caller runs the callback itself, so it waits for a busy stream where a real driver's thread would.
Status cuLaunchHostFunc(Stream *stream, void (*callback)(void *), void *argument) {
  if (cuStreamQuery(stream) != SUCCESS) synchronize(stream, "callback");
  callback(argument);
  return SUCCESS;
}

// XLA captures a library's calls, to make them part of a graph.

Status cuStreamBeginCaptureToGraph(Stream *stream, Graph *graph, ...) {
  stream->capture = graph;
  return SUCCESS;
}

Status cuStreamBeginCapture_v2(Stream *stream, int mode) { return cuStreamBeginCaptureToGraph(stream, new_graph()); }

Status cuStreamEndCapture(Stream *stream, Graph **graph) {
  *graph = stream->capture;
  stream->capture = NULL;
  log_event("capture", current_gpu(), "%s", "");
  return SUCCESS;
}

Status cuStreamIsCapturing(Stream *stream, int *status) {
  *status = or_default(stream)->capture != NULL;
  return SUCCESS;
}

// Events.

Status cuEventCreate(Event **event, unsigned flags) {
  *event = calloc(1, sizeof **event);
  return SUCCESS;
}

Status cuEventDestroy_v2(Event *event) {
  free(event);
  return SUCCESS;
}

Status cuEventRecord(Event *event, Stream *stream) {
  event->done_us = or_default(stream)->done_us;
  return SUCCESS;
}

Status cuEventQuery(Event *event) { return query(event->done_us); }

Status cuStreamWaitEvent(Stream *stream, Event *event, unsigned flags) {
  stream = or_default(stream);
  pthread_mutex_lock(&clock_lock);
  stream->done_us = later(stream->done_us, event->done_us);
  pthread_mutex_unlock(&clock_lock);
  return SUCCESS;
}

// TensorFlow and XLA time algorithms to choose one. All take the same time here.
Status cuEventElapsedTime(float *milliseconds, Event *start, Event *end) {
  *milliseconds = 1;
  return SUCCESS;
}

Status cuEventElapsedTime_v2(float *milliseconds, Event *start, Event *end) {
  return cuEventElapsedTime(milliseconds, start, end);
}

// These calls make the host wait.

static Status wait_for(double done_us, const char *scope) {
  log_event("sync", current_gpu(), "\"endUs\":%.0f,\"scope\":\"%s\"", later(done_us, now_us()), scope);
  wait_until(done_us);
  return host_has_seen(done_us);
}

Status synchronize(Stream *stream, const char *scope) { return wait_for(or_default(stream)->done_us, scope); }
Status cuStreamSynchronize(Stream *stream) { return synchronize(stream, "stream"); }
Status cudaStreamSynchronize(Stream *stream) { return synchronize(stream, "stream"); }
Status cuEventSynchronize(Event *event) { return wait_for(event->done_us, "event"); }
Status cuCtxSynchronize(void) { return wait_for(all_done_us, "context"); }
Status cudaDeviceSynchronize(void) { return cuCtxSynchronize(); }
