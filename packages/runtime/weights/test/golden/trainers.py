"""Checkpoints with what trainers save beside the weights: python trainers.py, with torch, numpy, omegaconf, yacs and easydict.

All hold the same weights: a convolution with the values 0 to 5, and a batch norm as PyTorch initialises it.
"""
import argparse
import collections
import datetime
import enum
import functools
import io
import os
import pathlib
import random
import zipfile

import numpy as np
import torch
from easydict import EasyDict
from omegaconf import OmegaConf
from torch import nn
from yacs.config import CfgNode


class Mode(enum.Enum):
    MAX = 'max'


class AttributeDict(dict):
    pass


class Net(nn.Module):
    def __init__(self):
        super().__init__()
        self.conv1 = nn.Conv2d(3, 2, 1, bias=False)
        self.bn1 = nn.BatchNorm2d(2)
        self.conv1.weight.data = torch.arange(6.0).reshape(2, 3, 1, 1)

    def forward(self, x):
        return self.bn1(self.conv1(x))


class Command:
    """Python's own unpickler would create the file `executed`."""

    def __reduce__(self):
        return os.system, ('touch executed',)


os.chdir(os.path.join(os.path.dirname(os.path.abspath(__file__)), 'trainers'))
net, other = Net(), Net()
weights = net.state_dict()
optimizer = torch.optim.Adam(other.parameters())
other(torch.ones(2, 3, 2, 2)).sum().backward()
optimizer.step()
other.conv1.weight.data += 100
scheduler = torch.optim.lr_scheduler.MultiStepLR(optimizer, [30, 60])
args = argparse.Namespace(lr=0.1, output=pathlib.Path('out'), device=torch.device('cpu'), dtype=torch.float16, mode=Mode.MAX)
extras = {
    'numpy': [np.float64(0.5), np.int64(3), np.bool_(True), np.array(['a', None]), np.array(['x' * 120]), np.datetime64('2020')],
    'containers': [{1, 2}, frozenset([3]), collections.deque([1]), collections.defaultdict(list, a=[1]), range(3), b'', bytearray(2)],
    'numbers': [2**3000, 1j, float('inf'), datetime.timedelta(1), random.Random(0).random()],
    'configs': [OmegaConf.create({'a': {'b': [1]}}), CfgNode({'A': {'B': 1}}), EasyDict(a={'b': 1})],
    'tensors': [torch.ones(1).expand(9), torch.ones(2, dtype=torch.complex64), torch.eye(2).to_sparse(), torch.ones(2, dtype=torch.uint16)],
    'callables': [functools.partial(max, 1), torch.optim.SGD, Command()],
}
checkpoints = {
    'lightning': {
        'epoch': 1,
        'state_dict': weights,
        'callbacks': {'ModelCheckpoint': {'best_model_score': torch.tensor(0.5), 'kth_value': torch.tensor(0.5)}},
        'optimizer_states': [optimizer.state_dict()],
        'lr_schedulers': [scheduler.state_dict()],
        'hyper_parameters': AttributeDict(args=args, loss=nn.CrossEntropyLoss(torch.ones(2))),
    },
    'timm': {'state_dict_ema': other.state_dict(), 'state_dict': weights, 'args': args, 'metric': np.float32(1)},
    'torchvision': {'model': nn.DataParallel(torch.compile(net)).state_dict(), 'lr_scheduler': scheduler.state_dict(), 'args': args},
    'insightface': {'state_dict_backbone': weights, 'state_dict_softmax_fc': {'weight': torch.ones(3, 2)}},
    'loss-tensor': {'model_state_dict': weights, 'loss': torch.tensor(0.1, requires_grad=True), 'optimizer': optimizer},
    'own-key': {'head': {'weight': torch.ones(2)}, 'states': {'encoder': weights}, 'optimizer': optimizer.state_dict()},
    'tuple': (weights, optimizer.state_dict(), 3),
    'module': nn.DataParallel(net),
}
for name, checkpoint in checkpoints.items():
    torch.save(checkpoint, f'{name}.pth')
torch.save({'model': net, **extras}, 'extras.pth')
torch.save({'model': net, **extras}, 'extras-protocol-5.pth', pickle_protocol=5)
torch.save({'model': weights, **extras}, 'extras-legacy.pth', _use_new_zipfile_serialization=False)
torch.save({'model': weights}, 'legacy-protocol-4.pth', pickle_protocol=4, _use_new_zipfile_serialization=False)

# The debug records of a TorchScript archive hold source code and local paths, so they are dropped.
with zipfile.ZipFile(io.BytesIO(torch.jit.script(net).save_to_buffer())) as whole, zipfile.ZipFile('torchscript.pth', 'w') as kept:
    for entry in whole.infolist():
        if not entry.filename.endswith('.debug_pkl'):
            kept.writestr(entry.filename, whole.read(entry), entry.compress_type)
