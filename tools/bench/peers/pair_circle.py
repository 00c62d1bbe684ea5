"""Pair-level Circle loss (Sun et al., CVPR 2020), as the peers compute it."""
import torch
import torch.nn.functional as F


def pair_circle(embeddings, labels, margin=0.25, gamma=128.0):
    embeddings = F.normalize(embeddings)
    cosines = embeddings @ embeddings.t()
    same = labels[:, None] == labels[None]
    own = torch.eye(len(labels), dtype=torch.bool, device=labels.device)
    alpha_p = (1 + margin - cosines.detach()).clamp_min(0)
    alpha_n = (cosines.detach() + margin).clamp_min(0)
    positive_logits = (-gamma * alpha_p * (cosines - (1 - margin))).masked_fill(~same | own, -1e30)
    negative_logits = (gamma * alpha_n * (cosines - margin)).masked_fill(same, -1e30)
    return F.softplus(torch.logsumexp(positive_logits, 1) + torch.logsumexp(negative_logits, 1)).mean()
