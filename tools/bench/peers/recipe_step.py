"""The network, the batch and the optimizer of a recipe, in the channels-last format.

The program's argument is the recipe as JSON, with `numClasses` and `device`. The images are on the device already, and Circle loss stands in for any loss.
"""
import json
import sys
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
