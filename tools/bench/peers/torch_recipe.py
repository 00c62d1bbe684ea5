"""Peer: the network, the batch and the optimizer of a recipe in one PyTorch process, in the channels-last format.

The argument is the recipe as JSON, with `numClasses` and `threads`. For each of three tasks, it warms up eager PyTorch and torch.compile, and
keeps the faster: a training step, a step with a frozen backbone, and the embedding of 32 images. It prints one JSON line when it is ready.
For each line on stdin, it then prints the images per second of each task. The images are in memory already, and Circle loss stands in for any loss.
"""
import json
import statistics
import sys
import time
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
}[model["backbone"]]().to(memory_format=torch.channels_last)
head = nn.Parameter(torch.randn(recipe["numClasses"], dimension) * 0.01)
images = torch.randn(max(size, 32), 3, *shape[:2]).to(memory_format=torch.channels_last)
labels = torch.arange(size) // 4
optimizers = {"sgd": lambda *given, **named: torch.optim.SGD(*given, momentum=0.9, **named), "adam": torch.optim.Adam, "adamw": torch.optim.AdamW}
optimizer = optimizers[recipe["optimizer"]["kind"]]([head, *network.parameters()], 1e-5, weight_decay=5e-4, fused=True)


def embeddings_of(batch):
    with torch.autocast("cpu", torch.bfloat16, enabled=recipe["precision"] == "bf16"):
        outputs = network(batch)
    return (outputs[0] if isinstance(outputs, tuple) else outputs).float()


def step(embed, is_frozen):
    keeps_statistics = model["batchNorm"] == "frozen" or (is_frozen and recipe["freezeBackbone"].get("keepStatistics"))
    network.train(not keeps_statistics)
    optimizer.zero_grad()
    with torch.set_grad_enabled(not is_frozen):
        embeddings = embed(images[:size])
    is_pair_level = recipe["losses"][0]["kind"] == "pair-circle" and not is_frozen
    (pair_circle(embeddings, labels) if is_pair_level else class_circle(embeddings, head, labels)).backward()
    optimizer.step()
    return size


def evaluate(embed):
    network.eval()
    with torch.no_grad():
        return len(embed(images[:32]))


def speed(task, embed, repeats=2):
    speeds = []
    for _ in range(repeats):
        began = time.perf_counter()
        speeds.append(task(embed) / (time.perf_counter() - began))
    return statistics.mean(speeds)


tasks = {"training": lambda embed: step(embed, False), "frozen": lambda embed: step(embed, True), "evaluation": evaluate}
modes = {"eager": embeddings_of, "compiled": torch.compile(embeddings_of, dynamic=False)}
fastest = {}
for name, task in tasks.items():
    for embed in modes.values():
        task(embed)
    fastest[name] = max(modes, key=lambda mode: speed(task, modes[mode]))
print(json.dumps({"modes": fastest, "numParameters": sum(each.numel() for each in network.parameters())}), flush=True)
for _ in sys.stdin:
    print(json.dumps({name: speed(task, modes[fastest[name]]) for name, task in tasks.items()}), flush=True)
