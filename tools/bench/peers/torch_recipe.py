"""Peer: the network, the batch and the optimizer of a recipe in one PyTorch process, in the channels-last format.

The argument is the recipe as JSON, with `numClasses`, `threads` and `device`. It has three tasks: a training step, a step with a frozen backbone,
and the embedding of 32 images. For each, it warms up eager PyTorch and torch.compile, on a GPU also as a CUDA graph of the whole task, and keeps
the fastest. It prints one JSON line when it is ready.
For each line on stdin, it then prints the images per second of each task. The images are on the device already, and Circle loss stands in for any loss.
"""
import json
import sys
import time
from functools import partial
from pathlib import Path

import torch
from torch import nn

from class_circle import class_circle
from networks import IResNet, ViT
from pair_circle import pair_circle

sys.path.append(str(Path(__file__).parents[3] / "packages/backbone/test/golden"))
from bn_inception import BNInception
from generate import ReIdResNet50
from mgn import MGN
from pcb import PCB

torch.set_default_dtype(torch.float32)  # The imports have made it float64.
recipe = json.loads(sys.argv[1])
torch.set_num_threads(recipe["threads"])
is_gpu = recipe["device"] == "gpu"
device = "cuda" if is_gpu else "cpu"
# Like Circlet, it tries cuDNN's algorithms for each shape, and uses no TF32.
torch.backends.cudnn.benchmark = True
torch.backends.cudnn.allow_tf32 = False
if is_gpu:
    # The default stream cannot be captured.
    torch.cuda.set_stream(torch.cuda.Stream())
model, size = recipe["model"], recipe["batch"]["global"]
shape, dimension = model["inputShape"], model["embeddingDimension"]
has_neck = dimension == 2048
network = {
    "iresnet": lambda: IResNet(model["depth"]),
    "resnet50": lambda: ReIdResNet50(64, shape, model["lastStride"], model["pooling"] or "average", None if has_neck else dimension, has_neck),
    "pcb": lambda: PCB(64, shape, dimension // 6),
    "mgn": lambda: MGN(64, 3, dimension // 8),
    "bn-inception": lambda: BNInception(1, 3, "maximum", dimension),
    "vit": ViT,
}[model["backbone"]]().to(device, memory_format=torch.channels_last)
head = nn.Parameter(torch.randn(recipe["numClasses"], dimension, device=device) * 0.01)
images = torch.randn(max(size, 32), 3, *shape[:2]).to(device, memory_format=torch.channels_last)
labels = torch.arange(size, device=device) // 4
optimizers = {
    "sgd": partial(torch.optim.SGD, momentum=0.9),
    "adam": partial(torch.optim.Adam, capturable=is_gpu),
    "adamw": partial(torch.optim.AdamW, capturable=is_gpu),
}
optimizer = optimizers[recipe["optimizer"]["kind"]]([head, *network.parameters()], 1e-5, weight_decay=5e-4, fused=True)


def embeddings_of(batch):
    with torch.autocast(device, torch.bfloat16, enabled=recipe["precision"] == "bf16", cache_enabled=False):
        outputs = network(batch)
    return (outputs[0] if isinstance(outputs, tuple) else outputs).float()


def loss_of(is_frozen):
    with torch.set_grad_enabled(not is_frozen):
        embeddings = embeddings_of(images[:size])
    is_pair_level = recipe["losses"][0]["kind"] == "pair-circle" and not is_frozen
    return pair_circle(embeddings, labels) if is_pair_level else class_circle(embeddings, head, labels)


def step(loss_function, is_frozen):
    keeps_statistics = model["batchNorm"] == "frozen" or (is_frozen and recipe["freezeBackbone"].get("keepStatistics"))
    network.train(not keeps_statistics)
    optimizer.zero_grad()
    loss_function(is_frozen).backward()
    if recipe["optimizer"]["clipNorm"] is not None:
        nn.utils.clip_grad_norm_([head, *network.parameters()], recipe["optimizer"]["clipNorm"])
    optimizer.step()
    return size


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
