"""Peer: the bytes that the kernels of compiled PyTorch read and write in the step of recipe_step.py. Prints them by kind, as JSON.

Inductor schedules both passes as it does for Triton's kernels, and stops before it generates code, so no GPU is needed.
Each kernel counts as reading its operands and writing its results once, by Inductor's own count.
"""
import collections
import contextlib
import json
from types import SimpleNamespace

import torch
from torch._inductor import config
from torch._inductor.graph import GraphLowering

from recipe_step import head, loss_of, network, recipe

config.cpu_backend = "triton"
config.force_disable_caches = True
torch._functorch.config.force_non_lazy_backward_lowering = True
counted = collections.Counter()


class Compiled(Exception):
    """The compiled forward pass raises this instead of running."""


def stop(_inputs):
    raise Compiled


def count(graph):
    graph.init_wrapper_code()
    graph._update_scheduler()
    for node in graph.scheduler.nodes:
        kind = "products" if node.is_extern() else "reductions" if node.is_reduction() else "elementwise"
        counted[kind] += node.get_read_write_buffers_sizes()
        # A convolution's two gradients are two kernels, which both read the output's gradient.
        if getattr(node.node, "op_overload", None) is torch.ops.aten.convolution_backward.default and len(node.node.outputs) > 1:
            gradient = node.node.inputs[0]
            counted[kind] += int(gradient.get_numel()) * gradient.get_dtype().itemsize
    graph.cache_key, graph.cache_path, graph.cache_linemap = "", "", []
    return SimpleNamespace(call=stop)


GraphLowering.compile_to_module = count
network.train(recipe["model"]["batchNorm"] != "frozen")
with contextlib.suppress(Compiled):
    torch.compile(loss_of, dynamic=False, fullgraph=True)(False)

# A fused optimizer reads the gradient, and reads and writes the weight and each state. Clipping reads the gradient twice, and writes it.
num_states = 1 if recipe["optimizer"]["kind"] == "sgd" else 2
num_passes = 3 + 2 * num_states + (0 if recipe["optimizer"]["clipNorm"] is None else 3)
trained = [*network.parameters(), *([] if recipe["losses"][0]["kind"] == "pair-circle" else [head])]
counted["optimizer"] = num_passes * sum(each.nbytes for each in trained if each.requires_grad)
print(json.dumps(counted))
