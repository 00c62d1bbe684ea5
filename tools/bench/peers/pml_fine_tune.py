"""Peer: DINOv2 ViT-S/14 trained with pytorch-metric-learning's Circle loss within a time limit, on a folder with train/ and val/.

--mode=fine-tune trains the whole network, and --mode=probe a linear layer on cached features. The limit covers the evaluation too.
Prints one JSON line. Needs torchvision, transformers and pytorch-metric-learning."""
import argparse
import json
import time
from pathlib import Path

import torch
from pytorch_metric_learning import distances, losses, samplers
from pytorch_metric_learning.utils.accuracy_calculator import AccuracyCalculator
from pytorch_metric_learning.utils.inference import CustomKNN
from torch.utils.data import DataLoader, Subset, TensorDataset
from torchvision import datasets, transforms
from transformers import AutoModel

parser = argparse.ArgumentParser()
parser.add_argument("data", type=Path)
parser.add_argument("--mode", choices=["fine-tune", "probe"], required=True)
parser.add_argument("--seconds", type=float, required=True)
parser.add_argument("--precision", choices=["fp32", "bf16"], default="fp32")
args = parser.parse_args()
begun = time.perf_counter()
torch.manual_seed(1)

BICUBIC = transforms.InterpolationMode.BICUBIC
TO_INPUT = [transforms.ToTensor(), transforms.Normalize([0.485, 0.456, 0.406], [0.229, 0.224, 0.225])]
PLAIN = transforms.Compose([transforms.Resize(256, BICUBIC), transforms.CenterCrop(224), *TO_INPUT])
AUGMENTED = transforms.Compose(
    [transforms.RandomResizedCrop(224, (0.3, 1), interpolation=BICUBIC), transforms.RandomHorizontalFlip(), *TO_INPUT]
)
PROBE_STEPS = 400
backbone = AutoModel.from_pretrained("facebook/dinov2-small")


@torch.autocast("cpu", torch.bfloat16, enabled=args.precision == "bf16")
def features_of(batch):
    return backbone(batch).pooler_output.float()


@torch.no_grad()
def embed(images):
    backbone.eval()
    return torch.cat([features_of(batch) for batch, _ in DataLoader(images, 8)])


def train(forward, optimizer, dataset, labels, batch_size, is_done):
    circle = losses.CircleLoss(m=0.4, gamma=80)
    sampler = samplers.MPerClassSampler(labels, 4, batch_size)
    for step, (inputs, targets) in enumerate(DataLoader(dataset, batch_size, sampler=sampler), 1):
        optimizer.zero_grad()
        circle(forward(inputs), targets).backward()
        optimizer.step()
        if is_done(step):
            break
    return step


held_out = datasets.ImageFolder(args.data / "val", PLAIN)
if args.mode == "probe":
    images = datasets.ImageFolder(args.data / "train", PLAIN)
    features = torch.nn.functional.normalize(embed(images))
    head = torch.nn.Linear(features.shape[1], features.shape[1])
    torch.nn.init.eye_(head.weight)
    torch.nn.init.zeros_(head.bias)
    cached = TensorDataset(features, torch.tensor(images.targets))
    batch_size = 4 * min(16, len(images.classes))
    optimizer = torch.optim.AdamW(head.parameters(), 3e-4)
    steps = train(head, optimizer, cached, images.targets, batch_size, lambda step: step == PROBE_STEPS)
    embeddings = head(torch.nn.functional.normalize(embed(held_out))).detach()
else:
    sample = Subset(held_out, range(min(32, len(held_out))))
    embed(sample)
    timed = time.perf_counter()
    embed(sample)
    deadline = begun + args.seconds - (time.perf_counter() - timed) * len(held_out) / len(sample)
    images = datasets.ImageFolder(args.data / "train", AUGMENTED)
    batch_size = 4 * min(8, len(images.classes))
    optimizer = torch.optim.AdamW(backbone.train().parameters(), 1e-5)
    steps = train(features_of, optimizer, images, images.targets, batch_size, lambda _: time.perf_counter() > deadline)
    embeddings = embed(held_out)

metrics = ("precision_at_1", "mean_average_precision_at_r")
calculator = AccuracyCalculator(metrics, k="max_bin_count", knn_func=CustomKNN(distances.CosineSimilarity()))
found = calculator.get_accuracy(embeddings, torch.tensor(held_out.targets))
seconds = time.perf_counter() - begun
print(json.dumps({"recallAt1": found[metrics[0]], "mapAtR": found[metrics[1]], "steps": steps, "seconds": seconds}))
