"""Golden numbers of HDC and A-BIER on BN-Inception, from PyTorch in float64: python ensembles.py > ensembles.json"""
import json

import torch
from torch import nn
from torch.nn.functional import normalize

from bn_inception import MODULES, BNInception
from generate import case, table

# With the defaults the norms would drown what the regressors add.
WEIGHTS = {'diversityWeight': 20, 'normWeight': 0.05}


class HDC(BNInception):
    def __init__(self, width, dimension):
        super().__init__(width, 3, 'average', 1)
        self.fc = nn.ModuleList(nn.Linear(int(channels * width), dimension // 3) for channels in (576, 608, 1024))

    def forward(self, x):
        first = self.through(self.stem(x), ['3a', '3b', '3c', '4a'])
        second = self.through(first, ['4b', '4c', '4d'])
        third = self.through(second, ['4e', '5a', '5b'])
        embeddings = torch.cat([normalize(fc(m.mean((2, 3)))) for fc, m in zip(self.fc, (first, second, third))], 1)
        return embeddings, embeddings


class BIER(BNInception):
    PAIRS = [(0, 1), (0, 2), (1, 2)]

    def __init__(self, width, dimension):
        super().__init__(width, 3, 'average', 1)
        self.sizes = [dimension * share // 16 for share in (3, 5, 8)]
        hidden = int(512 * width)
        self.fc = nn.ModuleList(nn.Linear(int(1024 * width), size) for size in self.sizes)
        self.regressors = nn.ModuleList(
            nn.ModuleList([nn.Linear(self.sizes[j], hidden), nn.Linear(hidden, self.sizes[i])]) for i, j in self.PAIRS
        )

    def forward(self, x):
        pooled = self.through(self.stem(x), MODULES).mean((2, 3))
        self.penalty = WEIGHTS['diversityWeight'] * self.diversity(pooled.detach())
        embeddings = torch.cat([normalize(fc(pooled)) * size / sum(self.sizes) for fc, size in zip(self.fc, self.sizes)], 1)
        return embeddings, embeddings

    def diversity(self, pooled):
        learners = [fc(pooled) for fc in self.fc]
        for learner in learners:
            learner.register_hook(torch.neg)
        similarity = sum(
            (learners[i] * last(first(learners[j]).relu())).square().mean()
            for (i, j), (first, last) in zip(self.PAIRS, self.regressors)
        )
        layers = [layer for regressor in self.regressors for layer in regressor]
        norms = sum((layer.weight.square().sum(0) - 1).square().mean() for layer in [*self.fc, *layers])
        biases = sum((layer.bias.square().sum() - 1).relu() for layer in layers)
        return WEIGHTS['normWeight'] * (norms + biases) - similarity


if __name__ == '__main__':
    options = {'inputShape': (64, 32, 3), 'embeddingDimension': 48, 'widthMultiplier': 0.0625}
    cases = [
        case({'family': 'hdc', **options}, HDC(0.0625, 48), 3),
        case({'family': 'bier', **options, **WEIGHTS}, BIER(0.0625, 48), 3),
    ]
    tables = {'hdc': table(HDC(1, 384)), 'bier': table(BIER(1, 512))}
    print(json.dumps({'torch': torch.__version__, 'tables': tables, 'cases': cases}, indent=1))
