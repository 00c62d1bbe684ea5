"""Exports a network that is none of the built-in ones, by both of PyTorch's exporters, and saves its state_dict."""

import onnx
import torch
from safetensors.torch import save_file
from torch import nn


class Net(nn.Module):
    def __init__(self):
        super().__init__()
        self.conv = nn.Conv2d(3, 4, (3, 2), stride=2, bias=False)
        self.bn = nn.BatchNorm2d(4)
        self.mix = nn.Linear(4, 6)
        self.norm = nn.LayerNorm(6)
        # The trainer's class weights have this name too.
        self.head = nn.Linear(6, 5)
        self.register_buffer("gain", torch.rand(6), persistent=False)

    def forward(self, images):
        tokens = nn.functional.hardswish(self.bn(self.conv(images))).flatten(2).transpose(1, 2)
        return self.head(self.norm((self.mix(tokens) * self.gain).mean(1)))


torch.manual_seed(0)
model = Net().eval()
for name, tensor in model.state_dict().items():
    if tensor.is_floating_point():
        tensor.uniform_(0.5 if name.endswith("var") else -1, 1)
save_file(model.state_dict(), "imported/state.safetensors")
images = (torch.randn(2, 3, 12, 8),)

program = torch.onnx.export(model, images, input_names=["images"], dynamic_shapes=[{0: "batch"}], optimize=False)
proto = program.model_proto
for node in proto.graph.node:
    del node.metadata_props[:]  # These hold stack traces.
onnx.save(proto, "imported/dynamo.onnx", save_as_external_data=True, location="dynamo.onnx.data", size_threshold=128)

options = dict(dynamo=False, input_names=["images"], dynamic_axes={"images": {0: "batch", 2: "height", 3: "width"}})
# The first export folds the batch norm. The second keeps it, but stores `mix.weight` transposed and without its name.
torch.onnx.export(model, images, "imported/folded.onnx", **options)
torch.onnx.export(model, images, "imported/script.onnx", training=torch.onnx.TrainingMode.PRESERVE, **options)
