"""Peer: the collective ops of a step with a sharded head, over Gloo. One process starts the ranks of one node.

The ranks are forked after torch is imported, which saves memory and minutes. For each line on stdin, they run the head's ops
and then the buckets, and the slowest rank's seconds for each are printed as JSON. Every result is checked."""
import argparse
import datetime
import json
import multiprocessing
import sys
import time

import torch
import torch.distributed as dist

parser = argparse.ArgumentParser()
for name in ["first-rank", "ranks", "size", "images", "dimension", "buckets", "bucket-length"]:
    parser.add_argument(f"--{name}", type=int, required=True)
parser.add_argument("--store", required=True, help="a file that does not exist yet, the same for all ranks")
args = parser.parse_args()
size = args.size


def head(rank):
    labels = torch.empty(size * args.images, dtype=torch.int32)
    dist.all_gather_into_tensor(labels, torch.full((args.images,), rank, dtype=torch.int32))
    maxima = torch.full((2 * size * args.images,), float(rank))
    dist.all_reduce(maxima, dist.ReduceOp.MAX)
    sums = [torch.ones(length) for length in [3 * size * args.images, 4]]
    for values in sums:
        dist.all_reduce(values)
    own = torch.full((args.images * args.dimension,), float(rank))
    gathered = torch.empty(size * own.numel())
    dist.all_gather_into_tensor(gathered, own)
    dist.reduce_scatter_tensor(own, gathered)
    assert labels[-1] == size - 1 and (maxima == size - 1).all() and (own == size * rank).all()
    assert all((values == size).all() for values in sums)


def gradients(buckets):
    for work in [dist.all_reduce(bucket.fill_(1), async_op=True) for bucket in buckets]:
        work.wait()
    assert all((bucket == size).all() for bucket in buckets)


def seconds_of(run, argument):
    dist.barrier()
    start = time.perf_counter()
    run(argument)
    seconds = time.perf_counter() - start
    dist.barrier()
    return seconds


def serve(rank, pipe):
    torch.set_num_threads(1)
    dist.init_process_group("gloo", f"file://{args.store}", datetime.timedelta(minutes=10), size, rank)
    buckets = [torch.empty(args.bucket_length) for _ in range(args.buckets)]
    pipe.send(None)
    while pipe.recv():
        pipe.send({"head": seconds_of(head, rank), "gradients": seconds_of(gradients, buckets)})


fork = multiprocessing.get_context("fork")
pipes = []
for rank in range(args.first_rank, args.first_rank + args.ranks):
    ours, theirs = fork.Pipe()
    fork.Process(target=serve, args=(rank, theirs), daemon=True).start()
    theirs.close()
    pipes.append(ours)
for pipe in pipes:
    pipe.recv()
print(json.dumps({"version": f"torch {torch.__version__}"}), flush=True)
for _ in sys.stdin:
    for pipe in pipes:
        pipe.send(True)
    answers = [pipe.recv() for pipe in pipes]
    print(json.dumps({part: max(answer[part] for answer in answers) for part in answers[0]}), flush=True)
