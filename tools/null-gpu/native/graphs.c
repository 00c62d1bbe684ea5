// Records and launches CUDA graphs. A launch runs the nodes in the order of their creation, which respects their dependencies.
// XLA instantiates each graph once, so a graph is its own executable here.
#include <stdatomic.h>
#include <stdlib.h>

#include "null-gpu.h"

typedef struct Node {
  Work work;
  struct Node *next;
} Node;

struct Graph {
  Node *first, *last;
  size_t num_nodes;
  // The graph's creator, its executable and the nodes that embed it each hold a reference.
  atomic_int num_references;
};

Graph *new_graph(void) {
  Graph *graph = calloc(1, sizeof *graph);
  graph->num_references = 1;
  return graph;
}

static Graph *retained(Graph *graph) {
  if (graph != NULL) graph->num_references++;
  return graph;
}

Status cuGraphDestroy(Graph *graph) {
  if (graph == NULL || --graph->num_references > 0) return SUCCESS;
  for (Node *node = graph->first, *next; node != NULL; node = next) {
    next = node->next;
    cuGraphDestroy(node->work.graph);
    free(node);
  }
  free(graph);
  return SUCCESS;
}

Handle add_node(Graph *graph, Work work) {
  Node *node = calloc(1, sizeof *node);
  node->work = work;
  retained(work.graph);
  *(graph->last == NULL ? &graph->first : &graph->last->next) = node;
  graph->last = node;
  graph->num_nodes++;
  return node;
}

static Status update_node(Node *node, Work work) {
  retained(work.graph);
  cuGraphDestroy(node->work.graph);
  node->work = work;
  log_event("graphUpdate", current_gpu(), "%s", "");
  return SUCCESS;
}

int sum_over_nodes(const Graph *graph, int (*visit)(const Work *)) {
  int sum = 0;
  for (const Node *node = graph->first; node != NULL; node = node->next) sum += visit(&node->work);
  return sum;
}

Status cuGraphCreate(Graph **graph, unsigned flags) {
  *graph = new_graph();
  return SUCCESS;
}

Status cuGraphGetNodes(Graph *graph, Node **nodes, size_t *count) {
  size_t index = 0;
  for (Node *node = graph->first; nodes != NULL && node != NULL && index < *count; node = node->next) nodes[index++] = node;
  *count = nodes == NULL ? graph->num_nodes : index;
  return SUCCESS;
}

Status cuGraphGetRootNodes(Graph *graph, Node **nodes, size_t *count) {
  *count = graph->first != NULL;
  if (nodes != NULL && graph->first != NULL) *nodes = graph->first;
  return SUCCESS;
}

Status cuGraphInstantiate(Graph **executable, Graph *graph, ...) {
  Status status = injected_error(__func__);
  if (status == SUCCESS) *executable = retained(graph);
  return status;
}

Status cuGraphInstantiateWithFlags(Graph **executable, Graph *graph, ...) { return cuGraphInstantiate(executable, graph); }
Status cuGraphExecDestroy(Graph *executable) { return cuGraphDestroy(executable); }

Status cuGraphLaunch(Graph *executable, Stream *stream) {
  return submit(stream, (Work){GRAPH, "cuGraphLaunch", .graph = executable});
}

// The kinds of nodes.

// This is CUDA_MEMCPY3D. XLA copies single rows within the device.
typedef struct {
  struct {
    size_t x, y, z, level;
    int memory_type;
    void *host, *device, *array, *reserved;
    size_t pitch, height;
  } from, to;
  size_t width_bytes, height, depth;
} CopyParameters;

// This is CUDA_MEMSET_NODE_PARAMS.
typedef struct {
  void *to;
  size_t pitch;
  uint32_t value, element_size;
  size_t width, height;
} FillParameters;

// CUDA_KERNEL_NODE_PARAMS starts with the function.
static Work kernel_of(const char *const *function) { return (Work){KERNEL, *function}; }
static Work child_of(Graph *graph) { return (Work){GRAPH, .graph = graph}; }

static Work copy_of(const CopyParameters *copy) {
  return (Work){COPY, .to = copy->to.device, .from = copy->from.device, .bytes = copy->width_bytes};
}

static Work fill_of(const FillParameters *fill) {
  size_t bytes = fill->width * fill->element_size;
  return (Work){FILL, .to = fill->to, .bytes = bytes, .value = fill->value, .element_size = fill->element_size};
}

// Defines the functions that add and update one kind of node.
#define NODE_KIND(add, update, work_of)                                                                   \
  Status add(Handle *node, Graph *graph, Node **dependencies, size_t num_dependencies, void *parameters) { \
    *node = add_node(graph, work_of(parameters));                                                         \
    return SUCCESS;                                                                                       \
  }                                                                                                       \
  Status update(Graph *executable, Node *node, void *parameters) { return update_node(node, work_of(parameters)); }

NODE_KIND(cuGraphAddKernelNode_v2, cuGraphExecKernelNodeSetParams_v2, kernel_of)
NODE_KIND(cuGraphAddMemcpyNode, cuGraphExecMemcpyNodeSetParams, copy_of)
NODE_KIND(cuGraphAddMemsetNode, cuGraphExecMemsetNodeSetParams, fill_of)
NODE_KIND(cuGraphAddChildGraphNode, cuGraphExecChildGraphNodeSetParams, child_of)

Status cuGraphAddEmptyNode(Handle *node, Graph *graph, ...) {
  *node = add_node(graph, (Work){NOTHING});
  return SUCCESS;
}

// This is the start of CUgraphNodeParams. XLA adds only kernels in this way.
typedef struct {
  int type, reserved[3];
  const char *function;
} NodeParameters;

Status cuGraphAddNode_v2(Handle *node, Graph *graph, Node **dependencies, void *edges, size_t num_dependencies,
                         const NodeParameters *parameters) {
  enum { TYPE_KERNEL = 0 };
  if (parameters->type != TYPE_KERNEL) fail("a node of type %d is not implemented; add it to native/graphs.c", parameters->type);
  *node = add_node(graph, kernel_of(&parameters->function));
  return SUCCESS;
}
