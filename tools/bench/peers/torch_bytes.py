"""Peer: the bytes that the kernels of compiled PyTorch read and write in the step of recipe_step.py. Prints them by kind, as JSON.

Inductor schedules both passes as it does for Triton's kernels, and stops before it generates code, so no GPU is needed.
Each kernel counts as reading its operands and writing its results once, by Inductor's own count.
"""
import collections
import json
import math

import torch
from torch._inductor import config
from torch._inductor.graph import GraphLowering

from recipe_step import head, loss_of, network, recipe

config.cpu_backend = "triton"
config.force_disable_caches = True
torch._functorch.config.force_non_lazy_backward_lowering = True
counted = collections.Counter()


class Counted(Exception):
    """The compiled forward pass raises this instead of running."""


def count(graph):
    graph._update_scheduler()
    for node in graph.scheduler.nodes:
        kind = "products" if node.is_extern() else "reductions" if node.is_reduction() else "elementwise"
        counted[kind] += node.get_read_write_buffers_sizes()
    raise Counted()


GraphLowering.compile_to_module = count
network.train(recipe["model"]["batchNorm"] != "frozen")
torch.compile(loss_of, dynamic=False, fullgraph=True)(False)
print(json.dumps(counted))
