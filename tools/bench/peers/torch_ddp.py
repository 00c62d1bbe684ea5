"""Peer: trains an IResNet with pair-level Circle loss and SGD under DistributedDataParallel over Gloo, with one micro-batch for each rank.

    torch_ddp.py RECIPE.json IMAGES

The recipe has all its defaults filled in. The folder IMAGES holds the uint8 pixels and int32 labels of `train` and `held-out`. The initial
weights, the batches, the augmentation and Recall@1 are computed here, so that nothing else comes from Circlet. Rank 0 prints one JSON line
for each step and each evaluation."""
import json
import math
import os
import sys
import tempfile
from pathlib import Path

import torch
import torch.distributed as dist
import torch.nn.functional as F
from torch.nn.parallel import DistributedDataParallel

from networks import Block, IResNet
from pair_circle import pair_circle

recipe, images = json.loads(Path(sys.argv[1]).read_text()), Path(sys.argv[2])
model, data, (loss_options,) = recipe["model"], recipe["data"], recipe["losses"]
side, micro_batch_size = model["inputShape"][0], recipe["batch"]["shardSize"]
world_size = recipe["batch"]["global"] // micro_batch_size


def read_split(name):
    pixels, labels = (bytearray((images / f"{name}.{part}").read_bytes()) for part in ["pixels", "labels"])
    return torch.frombuffer(pixels, dtype=torch.uint8).view(-1, side, side, 3), torch.frombuffer(labels, dtype=torch.int32)


def pk_batches(labels, generator):
    """Yields the indices of P classes with K images each, and visits the classes equally often. All ranks draw the same batches."""
    num_classes, num_images = data["sampler"]["P"], data["sampler"]["K"]
    members = [indices for label in labels.unique() if len(indices := (labels == label).nonzero()[:, 0]) > 1]
    shuffled = lambda indices: indices[torch.randperm(len(indices), generator=generator)]
    while True:
        for classes in shuffled(torch.arange(len(members))).split(num_classes)[: len(members) // num_classes]:
            batch_PK = torch.stack([shuffled(members[index]).repeat(num_images)[:num_images] for index in classes])
            yield (batch_PK.t() if recipe["batch"].get("spreadClasses") else batch_PK).flatten()


def augmented(pixels_BHWC):
    """Does what torchvision's RandomCrop with padding, RandomHorizontalFlip and RandomGrayscale do."""
    padding, fill, flip, grey = (data["augmentation"][key] for key in ["cropPadding", "cropFill", "flip", "grey"])
    padded = F.pad(pixels_BHWC, (0, 0, padding, padding, padding, padding), value=fill)
    corners = torch.randint(2 * padding + 1, (len(padded), 2))
    crops = torch.stack([image[top : top + side, left : left + side] for image, (top, left) in zip(padded, corners)]).float()
    crops = torch.where(torch.rand(len(crops), 1, 1, 1) < flip, crops.flip(2), crops)
    luma = (crops @ torch.tensor([0.299, 0.587, 0.114])).round()[..., None]
    return torch.where(torch.rand(len(crops), 1, 1, 1) < grey, luma, crops)


def normalized(pixels_BHWC):
    (mean,), (deviation,) = data["normalization"]["mean"], data["normalization"]["deviation"]
    return ((pixels_BHWC - mean) / deviation).permute(0, 3, 1, 2)


def initial_network():
    """Like arcface_torch, it draws every convolution from N(0, 0.1²), and freezes the scale of the last batch norm."""
    network = IResNet(model["depth"], model["embeddingDimension"], round(64 * model["width"]), side, model["dropout"])
    for module in network.modules():
        if isinstance(module, torch.nn.Conv2d):
            torch.nn.init.normal_(module.weight, std=0.1)
        if isinstance(module, Block) and model.get("zeroInitResidual") and isinstance(module.downsample, torch.nn.Identity):
            torch.nn.init.zeros_(module.bn3.weight)
    torch.nn.init.constant_(network.features.bias, model.get("embeddingBias", 0))
    network.features.weight.requires_grad_(False)
    return network.to(memory_format=torch.channels_last)


def optimizer_of(network):
    """Gives each top-level layer the recipe's factor on the learning rate, and decays only convolutions and matrices."""
    options, weights_by_setting = recipe["optimizer"], {}
    factors = {entry["layer"]: entry["factor"] for entry in options["rateFactors"]}
    for name, weight in network.named_parameters():
        rate = options["learningRate"] * factors.get(name.split(".")[0], 1)
        decay = options["weightDecay"] if weight.ndim > 1 else 0
        weights_by_setting.setdefault((rate, decay), []).append(weight)
    groups = [{"params": weights, "lr": rate, "weight_decay": decay} for (rate, decay), weights in weights_by_setting.items()]
    return torch.optim.SGD(groups, options["learningRate"], options["momentum"], nesterov=options["nesterov"], fused=True)


def rate_factor(step):
    """Returns the factor of a linear warm-up, which a cosine or a polynomial decay to 0 follows."""
    schedule = recipe["schedule"]
    warmup_steps, first = schedule["warmupSteps"], schedule["warmupFrom"]
    if step < warmup_steps:
        return first + (1 - first) * step / warmup_steps
    progress = (step - warmup_steps) / max(1, recipe["numSteps"] - warmup_steps)
    return (1 - progress) ** schedule["power"] if schedule["kind"] == "polynomial" else (1 + math.cos(math.pi * progress)) / 2


@torch.no_grad()
def recall_at_1(network, pixels_NHWC, labels):
    """Every image with another of its class is a query against all other images."""
    embeddings = F.normalize(torch.cat([network.eval()(normalized(part)) for part in pixels_NHWC.split(128)]))
    network.train()
    nearest = (embeddings @ embeddings.t()).fill_diagonal_(-math.inf).argmax(1)
    return (labels[nearest] == labels)[labels.bincount()[labels] > 1].float().mean().item()


class AllGather(torch.autograd.Function):
    """Concatenates the ranks' embeddings, and returns each rank the sum of all ranks' gradients for its own."""

    @staticmethod
    def forward(_, local_BD):
        parts = [torch.empty_like(local_BD) for _ in range(world_size)]
        dist.all_gather(parts, local_BD)
        return torch.cat(parts)

    @staticmethod
    def backward(_, gradient_GD):
        total_GD = gradient_GD.clone(memory_format=torch.contiguous_format)
        dist.all_reduce(total_GD)
        return total_GD.chunk(world_size)[dist.get_rank()]


def train(rank, store):
    torch.set_num_threads(1)
    dist.init_process_group("gloo", f"file://{store}", world_size=world_size, rank=rank)
    (pixels, labels), held_out = read_split("train"), read_split("held-out")
    batches = pk_batches(labels, torch.Generator().manual_seed(recipe["seed"]))
    # Each rank augments differently, and DDP starts all of them from rank 0's weights.
    torch.manual_seed(recipe["seed"] * world_size + rank)
    network = DistributedDataParallel(initial_network())
    weights = [weight for weight in network.parameters() if weight.requires_grad]
    optimizer = optimizer_of(network.module)
    schedule = torch.optim.lr_scheduler.LambdaLR(optimizer, rate_factor)
    for step, batch in zip(range(1, recipe["numSteps"] + 1), batches):
        embeddings_BD = network(normalized(augmented(pixels[batch.chunk(world_size)[rank]])))
        # The gather's backward pass sums the ranks' equal gradients, and DDP's mean divides that factor out again.
        loss = pair_circle(AllGather.apply(embeddings_BD), labels[batch], loss_options["margin"], loss_options["gamma"])
        loss.backward()
        norm = torch.nn.utils.clip_grad_norm_(weights, recipe["optimizer"]["clipNorm"] or math.inf, foreach=True)
        optimizer.step()
        optimizer.zero_grad()
        schedule.step()
        if rank > 0:
            continue
        print(json.dumps({"step": step, "loss": loss.item(), "gradientNorm": norm.item()}), flush=True)
        if step % recipe["validation"]["everySteps"] == 0 or step == recipe["numSteps"]:
            print(json.dumps({"step": step, "recallAt1": recall_at_1(network.module, *held_out)}), flush=True)
    dist.barrier()
    dist.destroy_process_group()


if sys.platform == "linux":
    os.environ["GLOO_SOCKET_IFNAME"] = "lo"
with tempfile.TemporaryDirectory() as folder:
    torch.multiprocessing.start_processes(train, (Path(folder) / "store",), world_size, start_method="fork")
