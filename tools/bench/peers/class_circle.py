"""Class-level Circle loss (Sun et al., CVPR 2020) over cosines, as the peers compute it."""
import torch
import torch.nn.functional as F


def class_circle(embeddings, weights, labels, margin=0.25, gamma=256.0):
    cosines = F.normalize(embeddings) @ F.normalize(weights).t()
    own = torch.arange(len(weights), device=labels.device) == labels[:, None]
    positive = cosines.gather(1, labels[:, None])[:, 0]
    alpha_p = (1 + margin - positive.detach()).clamp_min(0)
    alpha_n = (cosines.detach() + margin).clamp_min(0)
    negative_logits = (gamma * alpha_n * (cosines - margin)).masked_fill(own, -1e30)
    positive_logit = -gamma * alpha_p * (positive - (1 - margin))
    return F.softplus(torch.logsumexp(negative_logits, 1) + positive_logit).mean()
