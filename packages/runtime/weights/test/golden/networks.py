"""Embeddings of networks as other programs build them, from PyTorch: python networks.py > networks.json, with torch and numpy.

Weights and images are drawn as those of packages/backbone/test/golden/generate.py, but in PyTorch's layouts; a sixteenth of the channels.
"""
import json
import sys
from pathlib import Path

import torch
from torch import nn

sys.path.insert(0, str(Path(__file__).parent / '../../../../backbone/test/golden'))
from generate import IResNet, ReIdResNet50, pattern, short, values  # noqa: E402

SHAPE = (56, 40, 3)


class FastReidResNet50(ReIdResNet50):
    def forward(self, x):
        x = nn.functional.max_pool2d(torch.relu(self.bn1(self.conv1(x))), 3, 2, ceil_mode=True)
        features = self.layer4(self.layer3(self.layer2(self.layer1(x)))).mean((2, 3))
        return self.bottleneck(features), features


class StrongBaselineResNet50(ReIdResNet50):
    def forward(self, x):
        x = nn.functional.max_pool2d(self.bn1(self.conv1(x)), 3, 2, 1)
        features = self.layer4(self.layer3(self.layer2(self.layer1(x)))).mean((2, 3))
        return self.bottleneck(features), features


networks = {
    'insightface': IResNet([2, 2, 2, 2], 4, SHAPE, 16, 2),
    'torchvision': ReIdResNet50(4, SHAPE, 2, 'average', None, False),
    'fast-reid': FastReidResNet50(4, SHAPE, 1, 'average', None, True),
    'reid-strong-baseline': StrongBaselineResNet50(4, SHAPE, 1, 'average', None, True),
}
embeddings = {}
for name, network in networks.items():
    buffers = [(path, buffer) for path, buffer in network.named_buffers() if not path.endswith('num_batches_tracked')]
    with torch.no_grad():
        for index, (path, tensor) in enumerate([*network.named_parameters(), *buffers]):
            tensor.copy_(values(path, index, tuple(tensor.shape[::-1])).reshape(tensor.shape))
        images = pattern(1000, [2, *SHAPE]).permute(0, 3, 1, 2)
        embeddings[name] = [[short(v) for v in row] for row in network.eval()(images)[0].tolist()]
print(json.dumps({'torch': torch.__version__, 'inputShape': SHAPE, 'embeddings': embeddings}))
