// Keeps streams and events. Device memory is written at once, so a stream is always idle. Work is numbered in the order in which
// it is queued, and a query or a wait tells the host that all work up to some number has ended.
#include <pthread.h>
#include <stdlib.h>

#include "null-gpu.h"

struct Stream {
  // The number of the latest work that this stream has queued or waited for.
  uint64_t latest;
  // The graph that records this stream's work instead, if there is one.
  Graph *capture;
};

typedef struct {
  uint64_t latest;
} Event;

static Stream default_stream;
static uint64_t num_queued;
static pthread_mutex_t queue_lock = PTHREAD_MUTEX_INITIALIZER;

static Stream *or_default(Stream *stream) { return stream == NULL ? &default_stream : stream; }

// Does what the work does to memory, and returns the number of its kernels.
static int perform(const Work *work) {
  if (work->kind == GRAPH) return sum_over_nodes(work->graph, perform);
  if (work->kind == COPY || work->kind == FILL) write_memory(work);
  return work->kind == KERNEL;
}

Status submit(Stream *stream, Work work) {
  stream = or_default(stream);
  bool writes_memory = work.kind == COPY || work.kind == FILL;
  if (writes_memory && !has_valid_addresses(&work)) return ERROR_INVALID_VALUE;
  if (stream->capture != NULL) {
    add_node(stream->capture, work);
    return SUCCESS;
  }
  if (writes_memory) end_copies_before(&work, stream->latest);
  int num_kernels = perform(&work);

  pthread_mutex_lock(&queue_lock);
  uint64_t number = stream->latest = ++num_queued;
  pthread_mutex_unlock(&queue_lock);

  if (is_logging()) {
    // Kernel names are C identifiers, which need no escaping. Mangled names can be very long, so they are cut.
    if (writes_memory) log_write(&work);
    else log_event("launch", current_gpu(), "\"numKernels\":%d,\"kernel\":\"%.400s\"", num_kernels, work.name);
  }
  if (is_late_copy(&work)) begin_late_copy(&work, number);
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

Status cuStreamQuery(Stream *stream) { return host_has_seen(or_default(stream)->latest); }

Status cuLaunchHostFunc(Stream *stream, void (*callback)(void *), void *argument) {
  cuStreamQuery(stream);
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
  event->latest = or_default(stream)->latest;
  return SUCCESS;
}

Status cuEventQuery(Event *event) { return host_has_seen(event->latest); }

Status cuStreamWaitEvent(Stream *stream, Event *event, unsigned flags) {
  stream = or_default(stream);
  pthread_mutex_lock(&queue_lock);
  if (event->latest > stream->latest) stream->latest = event->latest;
  pthread_mutex_unlock(&queue_lock);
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

static Status wait_for(uint64_t latest, const char *scope) {
  log_event("sync", current_gpu(), "\"scope\":\"%s\"", scope);
  return host_has_seen(latest);
}

Status synchronize(Stream *stream, const char *scope) { return wait_for(or_default(stream)->latest, scope); }
Status cuStreamSynchronize(Stream *stream) { return synchronize(stream, "stream"); }
Status cudaStreamSynchronize(Stream *stream) { return synchronize(stream, "stream"); }
Status cuEventSynchronize(Event *event) { return wait_for(event->latest, "event"); }
Status cuCtxSynchronize(void) { return wait_for(UINT64_MAX, "context"); }
Status cudaDeviceSynchronize(void) { return cuCtxSynchronize(); }
