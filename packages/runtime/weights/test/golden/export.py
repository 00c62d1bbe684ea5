"""ONNX files as PyTorch's two exporters write them, and embeddings from PyTorch: python export.py, with torch, onnx and onnxscript.

Networks, weights and images are those of packages/backbone/test/golden/generate.py, so narrow that a file takes some ten kilobytes.
Both exporters merge norms into the convolutions before them; one of them forgets the names of what it merged.
"""
import json
import sys
from pathlib import Path

import onnx
import torch
from torch import nn

here = Path(__file__).parent
sys.path.insert(0, str(here / '../../../../backbone/test/golden'))
from generate import IResNet, ReIdResNet50, pattern, short, values  # noqa: E402


class Embeddings(nn.Module):
    def __init__(self, network):
        super().__init__()
        self.network = network

    def forward(self, images):
        return self.network(images)[0]


networks = {
    'iresnet18': (IResNet([2, 2, 2, 2], 1, (32, 16, 3), 4, 2), (32, 16, 3)),
    'resnet50': (ReIdResNet50(1, (64, 32, 3), 1, 'average', None, True), (64, 32, 3)),
}
embeddings = {}
for name, (network, shape) in networks.items():
    tensors = [*network.named_parameters(), *((n, b) for n, b in network.named_buffers() if not n.endswith('num_batches_tracked'))]
    with torch.no_grad():
        for index, (path, tensor) in enumerate(tensors):
            tensor.copy_(values(path, index, tuple(tensor.shape)))
    network.eval()
    images = pattern(1000, [2, *shape]).permute(0, 3, 1, 2)
    embeddings[name] = [[short(v) for v in row] for row in network(images)[0].tolist()]
    for exporter, options in {'script': {'dynamo': False}, 'export': {'dynamo': True, 'external_data': False}}.items():
        path = here / f'{name}-{exporter}.onnx'
        torch.onnx.export(Embeddings(network.float()).eval(), (images.float(),), str(path), **options)
        model = onnx.load(path)
        del model.graph.value_info[:], model.metadata_props[:], model.graph.metadata_props[:]
        for node in model.graph.node:
            del node.metadata_props[:]
        onnx.save(model, path)
(here / 'embeddings.json').write_text(json.dumps({'torch': torch.__version__, **embeddings}, indent=1) + '\n')
