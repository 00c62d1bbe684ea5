"""Writes torch-memory.json: the losses and gradients of several steps with a cross-batch memory, in float64.

    python test/golden/torch_memory.py > test/golden/torch-memory.json

The losses are those of CrossBatchMemory in pytorch-metric-learning 2.9.0. That class also detaches the batch where it is
a partner, so the gradients come from the same loss on the batch plus the detached earlier samples.
"""
import json
import torch
from pytorch_metric_learning import losses, miners, reducers
from pytorch_metric_learning.utils import loss_and_miner_utils as utils

torch.manual_seed(1912)
CAPACITY, D = 11, 4
# The sizes do not divide the capacity, so batches are dropped in part. One batch fills the whole memory.
LABELS = [[0, 0, 1, 1], [2, 1, 2, 1, 3, 3], [0, 3, 3, 0], [4, 4, 0, 0, 0, 1, 1, 2, 2, 3, 3], [3, 2, 5, 5, 2], [5, 3, 2, 2]]
batches = [(torch.randn(len(labels), D).double(), torch.tensor(labels)) for labels in LABELS]


def steps(loss, miner=None):
    memory, seen, results = losses.CrossBatchMemory(loss, D, CAPACITY, miner), [], []
    for embeddings, labels in batches:
        value = memory(embeddings, labels).item()
        x = embeddings.clone().requires_grad_()
        seen.append((embeddings, labels))
        past, past_labels = (torch.cat(each)[-CAPACITY:][: -len(labels)] for each in zip(*seen))
        partners, partner_labels = torch.cat([x, past]), torch.cat([labels, past_labels])
        pairs = miner(x, labels, partners, partner_labels) if miner else utils.get_all_pairs_indices(labels, partner_labels)
        pairs = utils.remove_self_comparisons(pairs, torch.arange(len(labels)), len(partners))
        again = loss(x, labels, pairs, partners, partner_labels)
        assert abs(again.item() - value) < 1e-9
        again.backward()
        results.append({"loss": value, "gradient": x.grad.flatten().tolist()})
    return results


print(json.dumps({
    "capacity": CAPACITY,
    "dimension": D,
    "batches": [{"embeddings": embeddings.tolist(), "labels": labels.tolist()} for embeddings, labels in batches],
    "cases": {
        "circle": steps(losses.CircleLoss(m=0.4, gamma=80)),
        "multi-similarity": steps(losses.MultiSimilarityLoss(alpha=2, beta=50, base=0.5)),
        "triplet-hard": steps(losses.TripletMarginLoss(margin=0.3, reducer=reducers.MeanReducer()), miners.BatchHardMiner()),
    },
}))
