"""Peer: one training step in PyTorch, on the CPU or (--device=cuda) on a GPU, alone or as one rank of DistributedDataParallel over Gloo or NCCL.

r18 to r200: IResNet at 112x112 with class-level Circle loss (gamma 256, m 0.25). reid50: ResNet50, last stride 1, BNNeck, at
256x128 with the pair-level form (gamma 128, m 0.25), four images of each class. vit: DINOv2's ViT-S/14 at 224x224
with the same loss, fused attention and AdamW.

Images, labels and, with --weights, first weights are those of src/step/training-step.ts, so losses and gradients of both are equal.

Prints one JSON line when ready; then does one step for each line on stdin and prints {"seconds": …, "loss": …, "gradientNorm": …,
"peakBytes": …}, the last being the peak resident memory of the process. A step = forward, loss, backward, SGD with momentum and weight decay,
running batch-norm statistics; channels_last, autocast to bf16 when asked, head and loss in fp32. As a rank of several it starts
each step with a barrier that is not timed. Ends with its stdin.

--compile: the network and the loss go through torch.compile, and the optimizer is fused. The first step compiles."""
import argparse
import json
import os
import resource
import sys
import time

import torch
import torch.distributed as dist
import torch.nn as nn
from torch.distributed.algorithms.ddp_comm_hooks.powerSGD_hook import PowerSGDState, powerSGD_hook

from class_circle import class_circle
from networks import IResNet, ResNet50, ViT, tensors_of
from pair_circle import noise, pair_circle

parser = argparse.ArgumentParser()
parser.add_argument("--net", choices=["r18", "r34", "r50", "r100", "r200", "reid50", "vit"], required=True)
parser.add_argument("--batch", type=int, required=True)
parser.add_argument("--precision", choices=["fp32", "bf16"], required=True)
parser.add_argument("--threads", type=int, required=True)
parser.add_argument("--classes", type=int, required=True)
parser.add_argument("--compile", action="store_true")
parser.add_argument("--device", choices=["cpu", "cuda"], default="cpu")
parser.add_argument("--rank", type=int, default=0)
parser.add_argument("--size", type=int, default=1)
parser.add_argument("--weights", help="a folder with network.safetensors and, for class-level losses, head.safetensors")
parser.add_argument("--store", help="a file that does not exist yet, the same for all ranks")
parser.add_argument("--power-sgd", type=int, default=0, help="the rank of DDP's PowerSGD hook; 0: no hook")
args = parser.parse_args()
torch.set_num_threads(args.threads)
torch.manual_seed(0)
# As TensorFlow does: the fastest of cuDNN's algorithms for each shape, by trial.
torch.backends.cudnn.benchmark = True
if args.size > 1:
    if args.device == "cuda":
        torch.cuda.set_device(args.rank)
    backend = "nccl" if args.device == "cuda" else "gloo"
    dist.init_process_group(backend, init_method=f"file://{args.store}", rank=args.rank, world_size=args.size)


class Model(nn.Module):
    def __init__(self):
        super().__init__()
        if args.net == "reid50":
            self.net, self.head = ResNet50(), None
        elif args.net == "vit":
            self.net, self.head = ViT(), None
        else:
            self.net, self.head = IResNet(int(args.net[1:])), nn.Parameter(torch.randn(args.classes, 512) * 0.01)

    def forward(self, images, labels):
        with torch.autocast(args.device, dtype=torch.bfloat16, enabled=args.precision == "bf16"):
            embeddings = self.net(images)
        if self.head is None:
            return pair_circle(embeddings.float(), labels)
        return class_circle(embeddings.float(), self.head, labels)


def load(model, folder):
    missing = {name: tensor for name, tensor in model.state_dict().items() if not name.endswith("num_batches_tracked")}
    for file, prefix in [("network", "net."), ("head", "")]:
        path = os.path.join(folder, f"{file}.safetensors")
        for name, tensor in tensors_of(path) if os.path.exists(path) else []:
            missing.pop(prefix + name).copy_(tensor)
    if missing:
        sys.exit(f"{folder} lacks {', '.join(missing)}")


model = Model()
if args.weights:
    load(model, args.weights)
model = model.to(args.device, memory_format=torch.channels_last)
if args.size > 1:
    # The PowerSGD hook starts all-reduces from callbacks, whose order differs between Gloo's ranks unless there is only one bucket.
    one_bucket = {"bucket_cap_mb": 4096} if args.power_sgd > 0 and args.device == "cpu" else {}
    # Its defaults, and the reducer's buckets as gradients: fewer copies.
    model = nn.parallel.DistributedDataParallel(model, gradient_as_bucket_view=True, **one_bucket)
    if args.power_sgd > 0:
        state = PowerSGDState(None, matrix_approximation_rank=args.power_sgd, start_powerSGD_iter=2)
        model.register_comm_hook(state, powerSGD_hook)
if args.compile:
    model = torch.compile(model)
fused = {"fused": True} if args.compile else {}
if args.net == "vit":
    optimizer = torch.optim.AdamW(model.parameters(), lr=1e-5, weight_decay=0.01, **fused)
else:
    optimizer = torch.optim.SGD(model.parameters(), lr=0.01, momentum=0.9, weight_decay=5e-4, **fused)
height, width = {"reid50": (256, 128), "vit": (224, 224)}.get(args.net, (112, 112))
mean, deviation = (
    (torch.tensor([123.675, 116.28, 103.53]), torch.tensor([58.395, 57.12, 57.375])) if args.net == "reid50" else (127.5, 127.5)
)
first = args.rank * args.batch
pixels = noise((args.batch, height, width, 3), first * height * width * 3)
images = ((pixels - mean) / deviation).permute(0, 3, 1, 2).to(args.device, memory_format=torch.channels_last)
del pixels
places = first + torch.arange(args.batch)
labels = (places // 4 if args.net in ("reid50", "vit") else places * 7919 % args.classes).to(args.device)
where = f" on {torch.cuda.get_device_name()}" if args.device == "cuda" else ""
how = " with torch.compile" if args.compile else ""
print(json.dumps({"version": f"torch {torch.__version__}{where}{how}"}), flush=True)
for _ in sys.stdin:
    if args.size > 1:
        dist.barrier()
        if args.device == "cuda":
            torch.cuda.synchronize()
    start = time.perf_counter()
    loss = model(images, labels)
    optimizer.zero_grad(set_to_none=True)
    loss.backward()
    optimizer.step()
    value = loss.item()
    if args.device == "cuda":
        torch.cuda.synchronize()
    seconds = time.perf_counter() - start
    gradient_norm = torch.nn.utils.get_total_norm([p.grad for p in model.parameters() if p.grad is not None]).item()
    peak = resource.getrusage(resource.RUSAGE_SELF).ru_maxrss * (1 if sys.platform == "darwin" else 1024)
    print(json.dumps({"seconds": seconds, "loss": value, "gradientNorm": gradient_norm, "peakBytes": peak}), flush=True)
