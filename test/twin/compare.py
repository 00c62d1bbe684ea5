"""Compares a step of Circlet with the twin's."""

from collections.abc import Callable
from contextlib import nullcontext

import torch
from kinks import Kink, Kinks
from step import TOLERANCE, Step, Twin
from torch import Tensor

# The loss and the gradient norm may differ by these fractions. The run's history stores six digits of each.
LOSS_TOLERANCE = 1e-4
NORM_TOLERANCE = TOLERANCE

FLOAT32_EPSILON = 2.0**-23


def tensor_errors(before: dict[str, Tensor], stored: dict[str, Tensor], expected: Step) -> dict[str, Tensor]:
    """Returns the error of every value relative to its update, apart from what storing it as float32 loses."""
    if stored.keys() != expected.state.keys():
        raise ValueError(f"Only the checkpoint or only the twin has {sorted(stored.keys() ^ expected.state.keys())}.")
    errors = {}
    for name, value in expected.state.items():
        difference = (stored[name] - value).abs()
        if name in expected.scales:
            difference = (difference - 2 * FLOAT32_EPSILON * before[name].abs().maximum(value.abs())).clamp(min=0)
        errors[name] = (difference / expected.scales.get(name, 0)).where(difference != 0, 0).nan_to_num(1e9, 1e9)
    return errors


def compare_step(take_step: Callable[[Kinks], Step], before: dict, stored: dict, loss: float, gradient_norm: float) -> dict:
    """Reports the errors of a step. If only the gradients differ, it first looks for the kinks that explain them."""

    def attempt(crossed: frozenset[Kink]) -> tuple[dict, float, dict[Kink, float]]:
        kinks = Kinks(crossed)
        expected = take_step(kinks)
        errors = tensor_errors(before, stored, expected)
        largest = {name: error.max().item() for name, error in errors.items()}
        loss_error, norm_error = abs(loss / expected.loss - 1), abs(gradient_norm / expected.gradient_norm - 1)
        differing = [name for name, error in largest.items() if error > TOLERANCE]
        differing += ["gradient norm"] * (not norm_error <= NORM_TOLERANCE) + ["loss"] * (not loss_error <= LOSS_TOLERANCE)
        report = dict(
            differing=differing, tensorError=max(largest.values()), worstTensor=max(largest, key=largest.get),
            lossError=loss_error, normError=norm_error, crossedKinks=[kinks.distances.get(kink) for kink in crossed],
        )  # fmt: skip
        return report, torch.cat([error.flatten() for error in errors.values()]).mean().item(), kinks.distances

    crossed: frozenset[Kink] = frozenset()
    report, mean_error, distances = attempt(crossed)
    # The second round can take back a crossing that helped only by chance. No crossing changes the loss.
    for kink in 2 * sorted(distances, key=distances.get):
        if not report["differing"] or "loss" in report["differing"]:
            break
        other_report, other_error, _ = attempt(crossed ^ {kink})
        if other_error < mean_error:
            crossed, report, mean_error = crossed ^ {kink}, other_report, other_error
    return report


def compare_with_autocast(twin: Twin, before: dict, stored: dict, images_BCHW: Tensor, labels_B: Tensor, step: int) -> dict:
    """Reports how far bf16 moves Circlet's gradients from float64, as a multiple of how far it moves those of PyTorch's autocast.

    An optimizer's first moment is linear in the gradient, and so shows its error. The result is the geometric mean over the tensors.
    """
    exact = twin.step(before, images_BCHW, labels_B, step, nullcontext())
    in_float32 = {name: each.float() for name, each in before.items()}
    autocast = twin.step(in_float32, images_BCHW.float(), labels_B, step, torch.autocast("cpu", torch.bfloat16))
    moments = [name for name in exact.scales if name.startswith(("optimizer/momentum/", "optimizer/first/"))]
    ours, theirs = (torch.stack([(state[name] - exact.state[name]).norm() for name in moments]) for state in (stored, autocast.state))
    return dict(errorBesideAutocast=(ours / theirs)[theirs > 0].log().mean().exp().item())
