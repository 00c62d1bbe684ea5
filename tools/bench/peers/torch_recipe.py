"""Peer: the speed of the step of recipe_step.py in one PyTorch process.

The recipe also has `threads`. It has three tasks: a training step, a step with a frozen backbone,
and the embedding of 32 images. For each, it warms up eager PyTorch and torch.compile, on a GPU also as a CUDA graph of the whole task, and keeps
the fastest. It prints one JSON line when it is ready.
For each line on stdin, it then prints the images per second of each task.
"""
import json
import sys
import time
from functools import partial

import torch

from recipe_step import embeddings_of, images, is_gpu, loss_of, network, recipe, step

torch.set_num_threads(recipe["threads"])


def evaluate(embed):
    network.eval()
    with torch.no_grad():
        return len(embed(images[:32]))


def graph_of(task):
    graph = torch.cuda.CUDAGraph()
    with torch.cuda.graph(graph, stream=torch.cuda.current_stream()):
        num_images = task()

    def replay():
        graph.replay()
        return num_images

    return replay


def speed(task):
    """The host does not wait for a GPU between the repeats."""
    wait = torch.cuda.synchronize if is_gpu else lambda: None
    wait()
    began = time.perf_counter()
    num_images = sum(task() for _ in range(30 if is_gpu else 2))
    wait()
    return num_images / (time.perf_counter() - began)


def fastest_of(task, function):
    """Returns the name of the fastest mode, and the task in that mode."""
    modes = {"eager": partial(task, function), "compiled": partial(task, torch.compile(function, dynamic=False))}
    for name, run in list(modes.items()):
        for _ in range(3 if is_gpu else 1):
            run()
        if is_gpu:
            modes[f"{name}, with a CUDA graph"] = graph_of(run)
    return max(modes.items(), key=lambda mode: speed(mode[1]))


fastest = {
    "training": fastest_of(partial(step, is_frozen=False), loss_of),
    "frozen": fastest_of(partial(step, is_frozen=True), loss_of),
    "evaluation": fastest_of(evaluate, embeddings_of),
}
modes = {name: mode for name, (mode, _) in fastest.items()}
print(json.dumps({"modes": modes, "numParameters": sum(each.numel() for each in network.parameters())}), flush=True)
for _ in sys.stdin:
    print(json.dumps({name: speed(task) for name, (_, task) in fastest.items()}), flush=True)
