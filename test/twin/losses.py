"""A recipe's losses over the global batch, written from the Circle loss paper (Sun et al., CVPR 2020)."""

from collections.abc import Callable

import torch
import torch.nn.functional as F
from recipe import Recipe
from torch import Tensor

# A loss takes the embeddings, the labels and the class weights.
Loss = Callable[[Tensor, Tensor, Tensor | None], Tensor]


def circle_logits(similarities: Tensor, gamma: float, margin: float) -> tuple[Tensor, Tensor]:
    """Returns the exponents of Eq. 4 for positive and for negative pairs, with the weights of Eq. 5 detached."""
    positive = -gamma * (1 + margin - similarities).detach().clamp(min=0) * (similarities - (1 - margin))
    negative = gamma * (similarities + margin).detach().clamp(min=0) * (similarities - margin)
    return positive, negative


def circle(similarities: Tensor, is_positive: Tensor, is_negative: Tensor, gamma: float, margin: float) -> Tensor:
    """Returns the mean of Eq. 4 over the rows."""
    positive, negative = circle_logits(similarities, gamma, margin)
    logits = positive.where(is_positive, -torch.inf).logsumexp(1) + negative.where(is_negative, -torch.inf).logsumexp(1)
    return F.softplus(logits).mean()


def build_term(recipe: Recipe, path: str) -> Loss:
    kind = recipe.one_of(f"{path}.kind", "softmax", "class-circle", "pair-circle")
    recipe.one_of(f"{path}.input", "embeddings")
    if kind == "softmax":
        smoothing = recipe[f"{path}.labelSmoothing"]
        return lambda x_BD, labels_B, head_CD: F.cross_entropy(x_BD @ head_CD.T, labels_B, label_smoothing=smoothing)

    recipe.one_of(f"{path}.detachWeights", True)
    gamma, margin = recipe[f"{path}.gamma"], recipe[f"{path}.margin"]

    def class_level(x_BD: Tensor, labels_B: Tensor, head_CD: Tensor) -> Tensor:
        is_target_BC = F.one_hot(labels_B, len(head_CD)).bool()
        positive_BC, negative_BC = circle_logits(F.normalize(x_BD) @ F.normalize(head_CD).T, gamma, margin)
        return F.cross_entropy(torch.where(is_target_BC, -positive_BC, negative_BC), labels_B, label_smoothing=smoothing)

    def pair_level(x_BD: Tensor, labels_B: Tensor, _head: Tensor | None) -> Tensor:
        is_same_BB, is_self_BB = labels_B[:, None] == labels_B, torch.eye(len(x_BD), dtype=torch.bool)
        return circle(F.normalize(x_BD) @ F.normalize(x_BD).T, is_same_BB & ~is_self_BB, ~is_same_BB, gamma, margin)

    if kind == "class-circle":
        smoothing = recipe[f"{path}.labelSmoothing"] or 0
        return class_level
    recipe.one_of(f"{path}.reduction", "anchor-mean")
    return pair_level


def build_loss(recipe: Recipe) -> Loss:
    paths = [f"losses.{index}" for index in range(recipe.num_losses)]
    terms = [(recipe[f"{path}.weight"], build_term(recipe, path)) for path in paths]
    return lambda *inputs: sum(weight * term(*inputs) for weight, term in terms)
