// NCCL with a non-blocking communicator. The ranks really exchange their buffers, through files in a folder that the group's ID
// names. An op stays in progress until every rank has written its file, so a dead rank blocks the others until they abort.
#define _GNU_SOURCE
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "null-gpu.h"

enum { SYSTEM_ERROR = 2, IN_PROGRESS = 7, BFLOAT16 = 9, MAXIMUM = 2, MAX_OPS = 1024, EVERY_RANK = -1 };

typedef struct {
  char folder[128];
} Id;

// Each rank offers `count` values at `from`. A rank that receives then combines `length` of them, from `offset` on.
typedef struct {
  const char *name;
  const void *from;
  void *to;
  size_t count, offset, length;
  int type, operation, sender, receiver;
  bool concatenates;
} Op;

static struct {
  Id id;
  int rank, size, num_done, num_ops;
  Op ops[MAX_OPS];
} group;

static size_t bytes_of(const Op *op, size_t count) { return count * (op->type == BFLOAT16 ? 2 : 4); }

static const char *path_of(int number, int rank) {
  static char path[PATH_MAX];
  snprintf(path, sizeof path, "%s/%d.%d", group.id.folder, number, rank);
  return path;
}

static Status queue(Op op) {
  if (op.length > (size_t)integer_setting("NULL_GPU_NCCL_MAX_LENGTH", INT_MAX) && group.rank == 1) return SYSTEM_ERROR;
  if (group.num_ops == MAX_OPS) fail("more than %d of NCCL's ops are in progress", MAX_OPS);
  if (op.sender != EVERY_RANK && op.sender != group.rank) op.count = 0;
  log_event("collective", current_gpu(), "\"name\":\"%s\",\"bytes\":%zu", op.name, bytes_of(&op, op.length));
  const char *draft = strdupa(path_of(-1, group.rank));
  FILE *file = fopen(draft, "w");
  if (file == NULL) return SYSTEM_ERROR;
  if (op.count > 0) fwrite(backing_of(op.from), 1, bytes_of(&op, op.count), file);
  fclose(file);
  rename(draft, path_of(group.num_done + group.num_ops, group.rank));
  group.ops[group.num_ops++] = op;
  return SUCCESS;
}

// The values of a bfloat16 op are not added, because no kernel of the null GPU can have produced any but zeros.
static void combine(const Op *op, int number) {
  if ((op->receiver != EVERY_RANK && op->receiver != group.rank) || op->length == 0 || op->type == BFLOAT16) return;
  // A factor other than 1 makes the sums wrong.
  double factor = number_setting("NULL_GPU_NCCL_FACTOR", 1);
  float *part = malloc(bytes_of(op, op->length)), *to = backing_of(op->to);
  for (int rank = 0; rank < group.size; rank++) {
    if (op->sender != EVERY_RANK && op->sender != rank) continue;
    int file = open(path_of(number, rank), O_RDONLY);
    if (pread(file, part, bytes_of(op, op->length), bytes_of(op, op->offset)) != (ssize_t)bytes_of(op, op->length))
      fail("the ranks disagree on NCCL's op %d, which is an %s of %zu values here", number, op->name, op->length);
    close(file);
    for (size_t at = 0; at < op->length; at++) {
      if (op->concatenates) to[rank * op->length + at] = part[at];
      else if (rank == 0 || rank == op->sender) to[at] = part[at];
      else if (op->operation == MAXIMUM) to[at] = to[at] > part[at] ? to[at] : part[at];
      else to[at] += factor * part[at];
    }
  }
  free(part);
}

Status ncclGetUniqueId(Id *id) {
  snprintf(id->folder, sizeof id->folder, "%s/null-nccl-XXXXXX", is_logging() ? getenv("NULL_GPU_LOG") : P_tmpdir);
  return mkdtemp(id->folder) == NULL ? SYSTEM_ERROR : SUCCESS;
}

Status ncclCommInitRank(Handle *communicator, int size, Id id, int rank) {
  group.id = id, group.rank = rank, group.size = size, group.num_done = 0, group.num_ops = 0;
  *communicator = new_handle();
  return queue((Op){"join", .sender = EVERY_RANK}) ?: IN_PROGRESS;
}

Status ncclCommAbort(Handle communicator) {
  log_event("collective", current_gpu(), "\"name\":\"abort\",\"bytes\":0");
  return SUCCESS;
}

Status ncclCommGetAsyncError(Handle communicator, Status *state) {
  *state = IN_PROGRESS;
  for (int rank = 0; rank < group.size && group.num_ops > 0; rank++)
    if (access(path_of(group.num_done + group.num_ops - 1, rank), F_OK) != 0) return SUCCESS;
  // Every rank has now read the files of the earlier ops.
  for (int number = group.num_done - 1; number >= 0 && unlink(path_of(number, group.rank)) == 0;) number--;
  for (int index = 0; index < group.num_ops; index++) combine(&group.ops[index], group.num_done++);
  group.num_ops = 0;
  *state = SUCCESS;
  return SUCCESS;
}

Status ncclGroupStart(void) { return SUCCESS; }
Status ncclGroupEnd(void) { return IN_PROGRESS; }

Status ncclAllReduce(const void *from, void *to, size_t count, int type, int operation) {
  return queue((Op){"allReduce", from, to, count, 0, count, type, operation, EVERY_RANK, EVERY_RANK});
}

Status ncclAllGather(const void *from, void *to, size_t count, int type) {
  return queue((Op){"allGather", from, to, count, 0, count, type, 0, EVERY_RANK, EVERY_RANK, .concatenates = true});
}

Status ncclReduceScatter(const void *from, void *to, size_t count, int type, int operation) {
  return queue((Op){"reduceScatter", from, to, count * group.size, count * group.rank, count, type, operation, EVERY_RANK, EVERY_RANK});
}

Status ncclBroadcast(const void *from, void *to, size_t count, int type, int root) {
  return queue((Op){"broadcast", from, to, count, 0, count, type, 0, root, EVERY_RANK});
}

Status ncclReduce(const void *from, void *to, size_t count, int type, int operation, int root) {
  return queue((Op){"reduce", from, to, count, 0, count, type, operation, EVERY_RANK, root});
}
