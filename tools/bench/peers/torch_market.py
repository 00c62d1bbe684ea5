"""Peer: a whole training and evaluation on a data set with Market-1501's layout, as src/market/runs.ts describes it for Circlet.

It trains ResNet50 with a BNNeck and class-level Circle loss on batches of 16 identities with 4 images each, saves a checkpoint after
each epoch, and evaluates the queries against the gallery. It uses channels_last and fused Adam, and decodes in its own process, which
takes the least memory. It needs torch, numpy and pillow.

It prints one JSON line. `trainedAtMs` is the time since 1970 at which the last checkpoint was written."""
import argparse
import json
import math
import os
import re
import statistics
import time

import numpy as np
import torch
import torch.nn.functional as F
from PIL import Image

from class_circle import class_circle
from networks import ResNet50, tensors_of

parser = argparse.ArgumentParser()
parser.add_argument("--data", required=True)
parser.add_argument("--out", required=True, help="a folder for the checkpoint")
parser.add_argument("--pretrained", help="a safetensors file with torchvision's names")
parser.add_argument("--precision", choices=["fp32", "bf16"], required=True)
for name in ["threads", "steps", "steps-per-epoch", "seed"]:
    parser.add_argument(f"--{name}", type=int, required=True)
args = parser.parse_args()
torch.set_num_threads(args.threads)
torch.manual_seed(args.seed)
rng = np.random.default_rng(args.seed)

SIZE = (128, 64)
PADDING = 5
IDENTITIES, IMAGES_EACH = 16, 4
BATCH = IDENTITIES * IMAGES_EACH


def read_folder(name):
    """Returns the paths, identities and cameras of a folder. Junk images, whose identity is -1, do not match."""
    matches = filter(None, (re.match(r"(\d+)_c(\d+).*\.jpg$", file) for file in sorted(os.listdir(os.path.join(args.data, name)))))
    columns = zip(*((os.path.join(args.data, name, match[0]), int(match[1]), int(match[2])) for match in matches))
    return [np.array(column) for column in columns]


def decode(paths):
    return np.stack([Image.open(path).convert("RGB").resize(SIZE[::-1], Image.BILINEAR) for path in paths])


def augment(images_BHWC):
    padded = np.pad(images_BHWC, [(0, 0), (PADDING, PADDING), (PADDING, PADDING), (0, 0)])
    corners = rng.integers(0, 2 * PADDING + 1, (len(padded), 2))
    directions = rng.choice([1, -1], len(padded))
    return np.stack([image[y : y + SIZE[0], x : x + SIZE[1]][:, ::way] for image, (y, x), way in zip(padded, corners, directions)])


def embed(network, images_BHWC):
    normalized = (images_BHWC - np.float32([123.675, 116.28, 103.53])) / np.float32([58.395, 57.12, 57.375])
    with torch.autocast("cpu", dtype=torch.bfloat16, enabled=args.precision == "bf16"):
        return network(torch.from_numpy(normalized).permute(0, 3, 1, 2)).float()


def sample_identities(count):
    """Yields the identities of each batch, from one shuffle after another."""
    while True:
        yield from rng.permutation(count)[: count - count % IDENTITIES].reshape(-1, IDENTITIES)


def rate_factor(step):
    warmup = round(args.steps_per_epoch / 4)
    if step < warmup:
        return (step + 1) / warmup
    return math.cos(math.pi / 2 * (step - warmup) / max(1, args.steps - warmup)) ** 2


def train(network):
    """Returns the seconds of each step."""
    paths, identities, _ = read_folder("bounding_box_train")
    groups = [paths[identities == identity] for identity in np.unique(identities)]
    class_weights = torch.nn.Parameter(torch.empty(len(groups), 2048).normal_(std=0.01))
    trainable = [class_weights] + [weight for weight in network.parameters() if weight.requires_grad]
    adam = torch.optim.Adam(trainable, lr=7e-4, weight_decay=5e-4, fused=True)
    schedule = torch.optim.lr_scheduler.LambdaLR(adam, rate_factor)
    seconds = []
    for step, labels in zip(range(1, args.steps + 1), sample_identities(len(groups))):
        begin = time.perf_counter()
        drawn = [rng.choice(groups[label], IMAGES_EACH, replace=len(groups[label]) < IMAGES_EACH) for label in labels]
        embeddings = embed(network, augment(decode(np.concatenate(drawn))))
        class_circle(embeddings, class_weights, torch.from_numpy(labels.repeat(IMAGES_EACH)), gamma=128.0).backward()
        adam.step()
        adam.zero_grad()
        schedule.step()
        seconds.append(time.perf_counter() - begin)
        if step % args.steps_per_epoch == 0 or step == args.steps:
            state = {"network": network.state_dict(), "classes": class_weights, "adam": adam.state_dict()}
            torch.save(state, os.path.join(args.out, "checkpoint.pt"))
    return seconds


@torch.inference_mode()
def embed_folder(network, name):
    paths, identities, cameras = read_folder(name)
    parts = [F.normalize(embed(network, decode(paths[first : first + BATCH]))) for first in range(0, len(paths), BATCH)]
    return torch.cat(parts), identities, cameras


def evaluate(network):
    """Returns rank-1 and mAP. A query ignores its own identity's images from its own camera, and is skipped if no match is left."""
    gallery_GD, identities, cameras = embed_folder(network, "bounding_box_test")
    queries_QD, *about_queries = embed_folder(network, "query")
    results = []
    for cosines, identity, camera in zip((queries_QD @ gallery_GD.T).numpy(), *about_queries):
        counted = ~((identities == identity) & (cameras == camera))
        ranks = 1 + np.flatnonzero(identities[counted][np.argsort(-cosines[counted])] == identity)
        if len(ranks) > 0:
            results.append((ranks[0] == 1, np.mean((1 + np.arange(len(ranks))) / ranks)))
    return np.mean(results, axis=0).tolist()


network = ResNet50()
if args.pretrained:
    missing = network.load_state_dict(dict(tensors_of(args.pretrained)), strict=False).missing_keys
    missing = [name for name in missing if not name.startswith("bottleneck.")]
    if missing:
        raise SystemExit(f"{args.pretrained} lacks {missing[0]}. The peer needs ResNet50 with torchvision's names.")
network.to(memory_format=torch.channels_last)
step_seconds = train(network.train())
trained_at_ms = 1000 * time.time()
rank1, mean_ap = evaluate(network.eval())
print(json.dumps({"trainedAtMs": trained_at_ms, "stepSeconds": statistics.median(step_seconds), "rank1": rank1, "map": mean_ap}))
