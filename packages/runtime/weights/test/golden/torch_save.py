"""Files as torch.save writes them: python torch_save.py, with torch; Python 2.7 with torch 1.4 writes python2.pth, Python 3 the others.

One state_dict in each layout: a transposed view, two tensors of one storage, and other numbers than float32.
"""
import os
import sys
from collections import OrderedDict

import torch


def state_dict():
    shared = torch.arange(8, dtype=torch.float32) / 8
    return OrderedDict(
        [
            ('module.conv1.weight', torch.arange(12, dtype=torch.float32).reshape(4, 3).t()),
            ('module.bn1.weight', shared[:3]),
            ('module.bn1.bias', torch.nn.Parameter(shared[5:])),
            ('module.bn1.running_var', torch.tensor([0.5, 1, 2], dtype=torch.float16)),
            ('module.bn1.num_batches_tracked', torch.tensor(7)),
        ]
    )


os.chdir(os.path.dirname(os.path.abspath(__file__)))
checkpoint = {'epoch': 3, 'state_dict': state_dict()}
if sys.version_info[0] == 2:
    torch.save(checkpoint, 'python2.pth')
else:
    torch.save(checkpoint, 'legacy.pth', _use_new_zipfile_serialization=False)
    torch.save(checkpoint, 'zip.pth')
