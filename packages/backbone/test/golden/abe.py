"""Golden numbers of ABE-8 on BN-Inception, from PyTorch in float64: python abe.py > abe.json

Written from section 3.3 of Kim et al., ECCV 2018.
"""
import copy
import json

import torch
from torch import nn

from bn_inception import BNInception
from generate import case, table

ATTENTION = ['4a', '4b', '4c', '4d']


class ABE(BNInception):
    def __init__(self, width, dimension):
        super().__init__(width, 3, 'average', dimension // 8)
        attention = copy.deepcopy(self)
        for name, _ in list(attention.named_children()):
            if not name.startswith(tuple(f'inception_{module}' for module in ATTENTION)):
                delattr(attention, name)
        self.attention = attention
        self.masks = nn.ModuleList(nn.Conv2d(int(608 * width), int(576 * width), 1) for _ in range(8))

    def forward(self, x):
        spatial = self.through(self.stem(x), ['3a', '3b', '3c'])
        attended = self.attention.through(spatial, ATTENTION)
        views = torch.stack([spatial * mask(attended).sigmoid() for mask in self.masks], 1).flatten(0, 1)
        learners = self.fc(self.through(views, ATTENTION + ['4e', '5a', '5b']).mean((2, 3)))
        embeddings = nn.functional.normalize(learners).reshape(len(x), -1)
        return embeddings, embeddings


if __name__ == '__main__':
    options = {'family': 'abe', 'inputShape': (64, 32, 3), 'embeddingDimension': 32, 'widthMultiplier': 0.0625}
    cases = [case(options, ABE(0.0625, 32), 3)]
    print(json.dumps({'torch': torch.__version__, 'tables': {'abe': table(ABE(1, 512))}, 'cases': cases}, indent=1))
