"""Writes the image files and the pretrained weights that the runs start from: python write_inputs.py FOLDER"""

import io
import sys
import tarfile
import warnings
from collections.abc import Iterator
from pathlib import Path

import numpy as np
import torch
from networks import ReIdResNet50, SmallNet
from PIL import Image
from safetensors.torch import save_file
from torch import nn

# Circlet has several decoders, which return their pixels in different kinds of arrays. These formats reach each of them.
FORMATS = [("jpg", "JPEG", {}), ("jpg", "JPEG", {"progressive": True}), ("png", "PNG", {}), ("webp", "WEBP", {"lossless": True})]


def pictures(num_classes: int, per_class: int, sizes: list[tuple[int, int]]) -> Iterator[tuple[str, str, bytes]]:
    """Yields class names, file names and files. A class is a pattern of colors, to which each image adds its own and noise."""
    random = np.random.default_rng(0)
    patterns = random.uniform(0, 255, (num_classes, 4, 4, 3))
    for number in range(num_classes * per_class):
        label, (width, height) = number % num_classes, sizes[random.integers(len(sizes))]
        colors = 0.6 * patterns[label] + 0.4 * random.uniform(0, 255, (4, 4, 3))
        smooth = Image.fromarray(colors.astype(np.uint8)).resize((width, height), Image.NEAREST)
        pixels = (np.asarray(smooth) + random.normal(0, 20, (height, width, 3))).clip(0, 255).astype(np.uint8)
        extension, kind, options = FORMATS[random.integers(len(FORMATS))]
        Image.fromarray(pixels).save(file := io.BytesIO(), kind, **options)
        yield f"class-{label:02}", f"{number:03}.{extension}", file.getvalue()


def write_folders(folder: Path, samples: Iterator[tuple[str, str, bytes]]) -> None:
    for label, name, contents in samples:
        (folder / label).mkdir(parents=True, exist_ok=True)
        (folder / label / name).write_bytes(contents)


def write_shards(folder: Path, samples: list[tuple[str, str, bytes]], num_micro_batches: int = 3) -> None:
    folder.mkdir()
    for shard in range(num_micro_batches):
        with tarfile.open(folder / f"shard-{shard}.tar", "w") as tar:
            for label, name, image in samples[shard::num_micro_batches]:
                for member_name, contents in [(name, image), (f"{Path(name).stem}.cls", label.encode())]:
                    member = tarfile.TarInfo(member_name)
                    member.size = len(contents)
                    tar.addfile(member, io.BytesIO(contents))


@torch.no_grad()
def pretrain(network: nn.Module, file: Path) -> nn.Module:
    """Gives a network what pretraining would: running statistics that fit, and residual branches that are small.

    From its initial weights, a ResNet50 with frozen batch norms maps all images to one embedding, and one with batch norms that
    train amplifies rounding errors too much for a strict comparison.
    """
    norms = {name: module for name, module in network.named_modules() if isinstance(module, nn.BatchNorm2d)}
    for name, norm in norms.items():
        norm.weight.uniform_(0.8, 1.2).mul_(0.2 if name.endswith("bn3") else 1)
        norm.bias.normal_(0, 0.1)
        norm.momentum = 1.0
    network.train()(nn.functional.interpolate(torch.randn(64, 3, 4, 4), 32))
    save_file({name: each for name, each in network.float().state_dict().items() if each.is_floating_point()}, file)
    return network.eval()


if __name__ == "__main__":
    warnings.simplefilter("ignore", DeprecationWarning)
    torch.set_num_threads(1)
    torch.manual_seed(0)
    folder = Path(sys.argv[1])
    write_shards(folder / "face-shards", list(pictures(72, 2, [(24, 24)])))
    write_folders(folder / "faces", pictures(8, 4, [(24, 24)]))
    write_folders(folder / "photos", pictures(12, 6, [(16, 32), (13, 27), (45, 70), (61, 40)]))
    pretrain(ReIdResNet50(4, (32, 32, 3), 2, "average", None, False), folder / "resnet50.safetensors")
    small = pretrain(SmallNet(), folder / "small.safetensors")
    options = dict(input_names=["images"], dynamic_axes={"images": {0: "batch"}}, do_constant_folding=False, dynamo=False)
    torch.onnx.export(small, (torch.zeros(2, 3, 32, 32).float(),), folder / "small.onnx", **options)
