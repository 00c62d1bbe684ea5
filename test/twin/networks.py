"""Builds a recipe's network in PyTorch, and converts tensors from Circlet's layouts."""

import sys
from pathlib import Path

import torch
from recipe import Recipe
from torch import nn

sys.path.append(str(Path(__file__).parents[2] / "packages/backbone/test/golden"))
from generate import BLOCKS, Bottleneck, IResNet, ReIdResNet50  # This import makes float64 the default.


class SmallNet(nn.Module):
    """This network is none of the built-in ones, so Circlet knows it only from its ONNX file."""

    def __init__(self) -> None:
        super().__init__()
        self.stem = nn.Sequential(nn.Conv2d(3, 8, 3, 2), nn.BatchNorm2d(8), nn.SiLU())
        self.lower = Bottleneck(8, 4, 2)
        self.upper = Bottleneck(16, 8, 2)
        self.fc = nn.Linear(32, 16)

    def forward(self, images_BCHW: torch.Tensor) -> torch.Tensor:
        return self.fc(self.upper(self.lower(self.stem(images_BCHW))).mean((2, 3)))


def build_network(recipe: Recipe) -> nn.Module:
    backbone = recipe.one_of("model.backbone", "iresnet", "resnet50", "onnx")
    shape, dimension = recipe["model.inputShape"], recipe["model.embeddingDimension"]
    if backbone == "iresnet":
        blocks = {10: [1, 1, 1, 1], **BLOCKS}[recipe["model.depth"]]
        network = IResNet(blocks, int(64 * recipe["model.width"]), shape, dimension, recipe["model.firstStageStride"])
        network.features.weight.requires_grad_(False)
    elif backbone == "resnet50":
        width = int(64 * recipe["model.width"])
        has_neck = dimension == 32 * width
        pooling = recipe.one_of("model.pooling", None, "gem-learned") or "average"
        network = ReIdResNet50(width, shape, recipe["model.lastStride"], pooling, None if has_neck else dimension, has_neck)
        if has_neck:
            network.bottleneck.bias.requires_grad_(False)
    else:
        recipe.read.add("model.onnx.output")  # Circlet fills in the name of the file's output.
        network = SmallNet()
    return network.train(recipe.one_of("model.batchNorm", "per-shard", "synchronised", "frozen") != "frozen")


def role_of(network: nn.Module, name: str) -> str:
    """Returns a parameter's type, as `optimizer.decayed` names it."""
    path, _, leaf = name.rpartition(".")
    module = network.get_submodule(path)
    if isinstance(module, (nn.BatchNorm1d, nn.BatchNorm2d)):
        return {"weight": "norm-scale", "bias": "norm-offset"}[leaf]
    return "prelu" if isinstance(module, nn.PReLU) else {"p": "bias"}.get(leaf, leaf)


def to_pytorch(network: nn.Module, name: str, tensor: torch.Tensor) -> torch.Tensor:
    """Circlet stores filters as HWIO and linear layers as [in, out], and it flattens feature maps as HWC."""
    if tensor.ndim == 4:
        return tensor.permute(3, 2, 0, 1).contiguous()
    if not name.endswith("fc.weight"):
        return tensor
    if isinstance(network, IResNet):
        channels, height, width = network.map
        tensor = tensor.unflatten(0, (height, width, channels)).permute(2, 0, 1, 3).flatten(0, 2)
    return tensor.T.contiguous()
