"""Peer: PyTorch's DataLoader over a folder of images, decoded by Pillow and augmented by torchvision in worker processes.

The folder has a folder for each class. --pipeline is the JSON of Circlet's loader options shape, resize and augment.
Batches are uint8 tensors [B, C, H, W]. Workers stay between epochs. Prints one JSON line when ready;
then runs through all images once for each line on stdin, in a new order, and prints {"seconds": …, "images": …, "mean": …, "pids": …}.
The mean is that of all pixels where the line says look, else null. Ends with its stdin."""
import argparse
import json
import multiprocessing
import os
import sys
import time

import PIL
import torch
from torchvision.datasets import ImageFolder
from torchvision.transforms import v2 as T

parser = argparse.ArgumentParser()
parser.add_argument("--folder", required=True)
parser.add_argument("--batch", type=int, required=True)
parser.add_argument("--workers", type=int, required=True)
parser.add_argument("--pipeline", type=json.loads, required=True)
args = parser.parse_args()


def transforms(shape, resize, augment):
    size, kernel = (shape["height"], shape["width"]), resize["kernel"]
    method = PIL.Image.BICUBIC if "cubic" in kernel else PIL.Image.LANCZOS if "lanczos" in kernel else PIL.Image.BILINEAR
    before_crop = [int(side / resize.get("cropFraction", 1)) for side in size]
    steps = [T.Grayscale()] if shape["channels"] == 1 else []
    if crop := augment.get("resizedCrop"):
        steps.append(T.RandomResizedCrop(size, crop["scale"], crop["ratio"], method))
    else:
        steps.append(T.Resize(max(before_crop) if resize["fit"] == "cover" else before_crop, method))
        if resize["fit"] == "cover" or tuple(before_crop) != size:
            steps.append(T.CenterCrop(size))
    if jitter := augment.get("colorJitter"):
        probability = jitter.pop("probability", 1)
        steps.append(T.RandomApply([T.ColorJitter(**jitter)], probability))
    if (warp := augment.get("warp")) and (warp["degrees"] or warp["scale"]):
        scale = (1 - warp["scale"], 1 + warp["scale"])
        steps.append(T.RandomAffine(warp["degrees"], scale=scale, interpolation=PIL.Image.BILINEAR, fill=warp["fill"]))
    if (padding := augment.get("padCrop")) and padding["pixels"]:
        steps.append(T.RandomCrop(size, padding["pixels"], fill=padding["fill"]))
    if augment.get("flip"):
        steps.append(T.RandomHorizontalFlip(augment["flip"]))
    if augment.get("grey"):
        steps.append(T.RandomGrayscale(augment["grey"]))
    steps.append(T.PILToTensor())
    if (erase := augment.get("erase")) and erase["share"]:
        steps.append(T.RandomErasing(erase["share"], (0.02, 0.4), value=117))
    return steps


def main():
    # Several images of a batch at once are the workers' affair; more threads in the main process would only take their cores.
    torch.set_num_threads(1)
    loader = torch.utils.data.DataLoader(
        ImageFolder(args.folder, T.Compose(transforms(**args.pipeline))),
        batch_size=args.batch, shuffle=True, num_workers=args.workers, persistent_workers=True, prefetch_factor=4,
        multiprocessing_context="fork",
    )
    print(json.dumps({"version": f"torch {torch.__version__}, Pillow {PIL.__version__}"}), flush=True)
    for line in sys.stdin:
        look = line.strip() == "look"
        count, total = 0, 0.0
        start = time.perf_counter()
        for images, _labels in loader:
            count += len(images)
            if look:
                total += float(images.float().mean()) * len(images)
        seconds = time.perf_counter() - start
        pids = [os.getpid(), *(worker.pid for worker in multiprocessing.active_children())]
        print(json.dumps({"seconds": seconds, "images": count, "mean": total / count if look else None, "pids": pids}), flush=True)


if __name__ == "__main__":
    main()
