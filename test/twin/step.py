"""Takes one training step in float64, and says how far float32 may move each value of the result."""

from contextlib import AbstractContextManager
from dataclasses import dataclass

import torch
from losses import build_loss
from networks import build_network, role_of
from optimizer import HEAD, Optimizer
from recipe import Recipe
from torch import Tensor

# A result passes if it could come from gradients that are off by this fraction of their tensor's largest value.
TOLERANCE = 5e-4


@dataclass
class Step:
    loss: float
    gradient_norm: float
    # These are all tensors of the next checkpoint.
    state: dict[str, Tensor]
    # An error in a tensor is divided by its entry here. A tensor without one must not change at all.
    scales: dict[str, Tensor]


class Twin:
    def __init__(self, recipe: Recipe, has_head: bool, steps_per_epoch: int, micro_batch_sizes: list[int]) -> None:
        self.network = build_network(recipe)
        self.loss = build_loss(recipe)
        self.keeps_statistics = recipe["freezeBackbone.keepStatistics"] is True
        assert sum(micro_batch_sizes) == recipe["batch.global"]
        self.micro_batch_sizes = [recipe["batch.global"]] if recipe["model.batchNorm"] == "synchronised" else micro_batch_sizes
        roles = {name: role_of(self.network, name) for name, each in self.network.named_parameters() if each.requires_grad}
        self.optimizer = Optimizer(recipe, roles | ({HEAD: "head"} if has_head else {}), steps_per_epoch)

    def step(self, state: dict[str, Tensor], images_BCHW: Tensor, labels_B: Tensor, step: int, forward_mode: AbstractContextManager) -> Step:
        trained = {name: state[name].clone().requires_grad_() for name in self.optimizer.trained if step >= self.optimizer.first_step_of(name)}
        for name, module in self.network.named_modules():
            if name and self.keeps_statistics:
                module.training = step >= self.optimizer.first_step_of(name)
        with forward_mode:
            embeddings_BD, statistics = self.embed(state | trained, images_BCHW)
        loss = self.loss(embeddings_BD.to(images_BCHW.dtype), labels_B, trained.get(HEAD))
        loss.backward()
        norm = torch.nn.utils.get_total_norm([each.grad for each in trained.values()])
        clipped = [each for name, each in trained.items() if name != HEAD or self.optimizer.clips_head]
        torch.nn.utils.clip_grad_norm_(clipped, self.optimizer.max_norm)
        gradients = {name: each.grad for name, each in trained.items()}
        updated = self.optimizer.step(state, gradients, step)
        scales = self.update_scales(state, gradients, updated, step) | statistics_scales(statistics)
        return Step(loss.item(), norm.item(), state | updated | statistics, scales)

    def embed(self, state: dict[str, Tensor], images_BCHW: Tensor) -> tuple[Tensor, dict[str, Tensor]]:
        """Each micro-batch has its own batch statistics. The new running statistics give every image the same weight."""
        parameters = {name: state[name] for name, _ in self.network.named_parameters()}
        names = [name for name, _ in self.network.named_buffers() if not name.endswith("num_batches_tracked")]
        updated = [name for name in names if self.network.get_submodule(name.rpartition(".")[0]).training]
        embeddings, buffers = [], []
        for micro_batch in images_BCHW.split(self.micro_batch_sizes):
            buffers.append({name: state[name].clone() for name in names})
            output = torch.func.functional_call(self.network, parameters | buffers[-1], micro_batch)
            embeddings.append(output[0] if isinstance(output, tuple) else output)
        means = {name: sum(each[name] * size for each, size in zip(buffers, self.micro_batch_sizes)) / len(images_BCHW) for name in updated}
        return torch.cat(embeddings), means

    def update_scales(self, state: dict, gradients: dict, updated: dict, step: int) -> dict[str, Tensor]:
        """Returns each value's change in this step, plus its sensitivity to an error in the gradient.

        The sensitivity is measured by stepping with disturbed gradients. Adam needs that: it divides by the gradient's size,
        so it turns the rounding error of a gradient near 0 into a whole step.
        """
        largest = {name: gradient.abs().max() for name, gradient in gradients.items()}
        # Some gradients are 0 but for rounding, such as that of a bias before a batch norm.
        floor = 0.1 * torch.stack(list(largest.values())).median()
        errors = {name: TOLERANCE * each.maximum(floor) for name, each in largest.items()}
        low, high = (
            self.optimizer.step(state, {name: gradients[name] + sign * errors[name] for name in gradients}, step)
            for sign in (-1, 1)
        )
        return {
            name: (value - state[name]).abs() + (low[name] - value).abs().maximum((high[name] - value).abs()) / TOLERANCE
            for name, value in updated.items()
        }


def statistics_scales(statistics: dict[str, Tensor]) -> dict[str, Tensor]:
    """A step moves a running statistic by the momentum, 0.1, times a variance or a mean, whose unit is the deviation."""
    return {
        name: 0.1 * (value if name.endswith("var") else value.abs() + statistics[name.replace("_mean", "_var")].sqrt())
        for name, value in statistics.items()
    }
