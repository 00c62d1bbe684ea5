"""Peer: the bytes that eager PyTorch's kernels read and write in one step of IResNet100, with autocast to bf16 and channels_last.

The step is that of the recipe face-r100: class-level Circle loss in fp32, clipping of the backbone's gradient, and SGD with momentum and
weight decay, as foreach ops, which are the default on CUDA. Tensors are fake, so nothing is computed and no GPU is needed.

Each op counts as reading its operands and writing its results once. Prints one JSON object: the version, and the bytes by kind.

Fake tensors on the CPU dispatch to the ATen ops that CUDA runs, with these kernels behind them:
- A convolution in channels_last goes to cuDNN without a transpose. Its two gradients are two kernels, which both read the output's gradient.
- Batch norm in bf16 never uses cuDNN (_select_batch_norm_backend). In channels_last, each direction has one kernel for the sums and one
  for the result (native/cuda/Normalization.cu), so it reads the activations twice.
- PReLU's gradient kernel writes a slope gradient of the activations' size, which a sum then reduces."""
import argparse
import collections
import json

import torch
from torch._subclasses.fake_tensor import FakeTensorMode
from torch.utils._python_dispatch import TorchDispatchMode
from torch.utils._pytree import tree_leaves

from class_circle import class_circle
from networks import IResNet

parser = argparse.ArgumentParser()
parser.add_argument("--batch", type=int, required=True)
parser.add_argument("--classes", type=int, required=True)
args = parser.parse_args()

WITHOUT_KERNEL = {"_unsafe_view", "empty", "empty_like", "empty_strided", "new_empty_strided", "device"}
KINDS = {
    "products": {"convolution", "convolution_backward", "mm", "addmm"},
    "batch norm": {"native_batch_norm", "native_batch_norm_backward"},
    "reductions": {"sum", "mean", "amax", "logsumexp", "linalg_vector_norm", "_foreach_norm"},
    "casts and copies": {"_to_copy", "copy_", "clone", "cat", "stack", "zeros", "new_zeros", "ones_like"},
}


def size_of(*values):
    """An axis that is only broadcast takes no memory."""
    tensors = [value for value in tree_leaves(values) if isinstance(value, torch.Tensor)]
    sizes = (torch.Size(size for size, stride in zip(one.shape, one.stride()) if stride != 0) for one in tensors)
    return sum(size.numel() * one.element_size() for size, one in zip(sizes, tensors))


def bytes_of(name, operands, result):
    # A foreach op that works in place returns nothing, and writes its first operand.
    once = size_of(operands, operands[0] if result is None else result)
    if name == "convolution_backward":
        gradient, x, weight = operands[:3]
        return sum(size_of(gradient, other, computed) for other, computed in zip((weight, x), result) if computed is not None)
    if name == "native_batch_norm":
        return once + size_of(operands[0])
    if name == "native_batch_norm_backward":
        return once + size_of(operands[:2])
    return once


class Counter(TorchDispatchMode):
    def __init__(self):
        super().__init__()
        self.bytes = collections.Counter()
        self.is_in_optimizer = False

    def __torch_dispatch__(self, op, types, operands=(), options=None):
        result = op(*operands, **(options or {}))
        name = op.overloadpacket.__name__
        if not op.is_view and name not in WITHOUT_KERNEL:
            kind = next((kind for kind, names in KINDS.items() if name in names), "elementwise")
            self.bytes["optimizer" if self.is_in_optimizer else kind] += bytes_of(name, operands, result)
        return result


def step(counter):
    with torch.autocast("cpu", dtype=torch.bfloat16):
        embeddings = net(images)
    optimizer.zero_grad(set_to_none=True)
    class_circle(embeddings.float(), head, labels).backward()
    gradients = [parameter.grad for parameter in net.parameters()]
    # These two ops are clip_grad_norm_ on CUDA, which refuses to use them on fake tensors.
    norm = torch.linalg.vector_norm(torch.stack(torch._foreach_norm(gradients)))
    counter.is_in_optimizer = True
    torch._foreach_mul_(gradients, (5 / (norm + 1e-6)).clamp(max=1))
    optimizer.step()


with torch.device("meta"):
    net = IResNet(100).to(memory_format=torch.channels_last)
with FakeTensorMode(allow_non_fake_inputs=True):
    fakes = {name: torch.empty_strided(one.shape, one.stride(), dtype=one.dtype) for name, one in net.state_dict().items()}
    net.load_state_dict(fakes, assign=True)
    head = torch.nn.Parameter(torch.empty(args.classes, 512))
    images = torch.empty(args.batch, 3, 112, 112, memory_format=torch.channels_last)
    labels = torch.zeros(args.batch, dtype=torch.int64)
    optimizer = torch.optim.SGD([*net.parameters(), head], lr=0.1, momentum=0.9, weight_decay=5e-4, foreach=True)
    for parameter in optimizer.param_groups[0]["params"]:
        optimizer.state[parameter]["momentum_buffer"] = torch.empty_like(parameter)
    with Counter() as counter:
        step(counter)
print(json.dumps({"version": f"torch {torch.__version__}", "bytes": counter.bytes}))
