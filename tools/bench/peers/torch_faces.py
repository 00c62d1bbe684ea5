"""Peer: trains the recipe face-small with class-level Circle loss on one thread, and saves the network's state_dict.

    torch_faces.py RECIPE.json PREPARED_SET OUT.pt

The recipe has all its defaults filled in, and the set holds aligned pixels (`circlet prepare --faces --pixels`). The initial weights, the
order of the images and the augmentation are PyTorch's and torchvision's own. It prints one JSON line for each epoch."""
import json
import math
import posixpath
import struct
import sys
import time
from pathlib import Path

import torch
from PIL import Image
from torchvision import transforms

from class_circle import class_circle
from networks import IResNet

recipe_path, prepared, out = map(Path, sys.argv[1:])
recipe = json.loads(recipe_path.read_text())
model, data, (loss_options,) = recipe["model"], recipe["data"], recipe["losses"]
torch.set_num_threads(1)
torch.manual_seed(recipe["seed"])


def read_records():
    """Yields the class and the image of each record (docs/use/file-formats.md)."""
    for shard in sorted(prepared.glob("images-*.crec")):
        contents, offset = shard.read_bytes(), 0
        while offset < len(contents):
            size, name_size, label, height, width = struct.unpack_from("<8xIH6xI2xHH", contents, offset)
            start = offset + 40 + name_size
            yield label, Image.frombytes("RGB", (width, height), contents[start : start + size])
            offset = (start + size + 7) // 8 * 8


def training_set():
    """Returns the images and labels outside the held-out families, and the number of their classes."""
    families = [posixpath.dirname(json.loads(line)) for line in (prepared / "classes.jsonl").read_text().splitlines()]
    held_out = set(sorted(set(families))[data["unseenEvery"] - 1 :: data["unseenEvery"]])
    labels, images = zip(*(record for record in read_records() if families[record[0]] not in held_out))
    classes, labels = torch.tensor(labels).unique(return_inverse=True)
    return images, labels, len(classes)


def augmentation(options):
    jitter = dict(options["colorJitter"])
    probability = jitter.pop("probability")
    return transforms.Compose([
        transforms.RandomApply([transforms.ColorJitter(**jitter)], probability),
        transforms.RandomCrop(model["inputShape"][:2], options["cropPadding"]),
        transforms.RandomHorizontalFlip(options["flip"]),
        transforms.RandomGrayscale(options["grey"]),
        transforms.PILToTensor(),
    ])


images, labels, num_classes = training_set()
augment = augmentation(data["augmentation"])
batch_size = recipe["batch"]["global"]
steps_per_epoch = len(images) // batch_size
num_steps = max(1, round(recipe["epochs"] * steps_per_epoch))
warmup_steps = round(recipe["schedule"]["warmupEpochs"] * steps_per_epoch)


def rate_factor(step):
    first = recipe["schedule"]["warmupFrom"]
    if step < warmup_steps:
        return first + (1 - first) * step / warmup_steps
    return (1 + math.cos(math.pi * (step - warmup_steps) / max(1, num_steps - warmup_steps))) / 2


network = IResNet(model["depth"], model["embeddingDimension"], round(64 * model["width"]), model["inputShape"][0], model["dropout"])
# arcface_torch draws every convolution from N(0, 0.1²), and freezes the scale of the last batch norm.
for module in network.modules():
    if isinstance(module, torch.nn.Conv2d):
        torch.nn.init.normal_(module.weight, std=0.1)
network.features.weight.requires_grad_(False)
network.to(memory_format=torch.channels_last)
class_weights = torch.nn.Parameter(0.01 * torch.randn(num_classes, model["embeddingDimension"]))
trained = [class_weights, *(weight for weight in network.parameters() if weight.requires_grad)]
groups = [
    {"params": [weight for weight in trained if weight.ndim > 1], "weight_decay": recipe["optimizer"]["weightDecay"]},
    {"params": [weight for weight in trained if weight.ndim == 1], "weight_decay": 0},
]
optimizer = torch.optim.AdamW(groups, recipe["optimizer"]["learningRate"], fused=True)
schedule = torch.optim.lr_scheduler.LambdaLR(optimizer, rate_factor)

for first_step in range(0, num_steps, steps_per_epoch):
    begin, losses = time.process_time(), []
    for batch in torch.randperm(len(images)).split(batch_size)[: min(steps_per_epoch, num_steps - first_step)]:
        pixels_BCHW = torch.stack([augment(images[index]) for index in batch]).contiguous(memory_format=torch.channels_last)
        embeddings_BD = network(pixels_BCHW / 127.5 - 1)
        loss = class_circle(embeddings_BD, class_weights, labels[batch], loss_options["margin"], loss_options["gamma"])
        loss.backward()
        optimizer.step()
        optimizer.zero_grad()
        schedule.step()
        losses.append(loss.item())
    speed = len(losses) * batch_size / (time.process_time() - begin)
    print(json.dumps({"step": first_step + len(losses), "loss": sum(losses) / len(losses), "imagesPerCpuSecond": speed}), flush=True)
torch.save(network.state_dict(), out)
