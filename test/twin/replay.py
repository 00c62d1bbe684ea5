"""Takes every step of a run again from the checkpoint before it: echo RUN | python replay.py

Each line of the input names a run's folder, which also holds what draws.ts writes. One process serves all runs, because importing
PyTorch takes longer than most replays. It answers each with one line of JSON.
"""

import json
import sys
import traceback
from collections.abc import Iterator
from functools import partial
from pathlib import Path

import torch
from compare import compare_step, compare_with_autocast
from images import TrainingImages
from networks import to_pytorch
from recipe import Recipe
from safetensors.torch import load_file
from step import HEAD, Twin
from torch import Tensor


def read_state(twin: Twin, *files: Path) -> dict[str, Tensor]:
    tensors = {name: tensor for file in files for name, tensor in load_file(file).items()}
    return {name: to_pytorch(twin.network, name, tensor.double()) for name, tensor in tensors.items()}


def initial_state(twin: Twin, run: Path, pretrained: str | None) -> dict[str, Tensor]:
    """No checkpoint precedes the first step. It starts from the seeded and the pretrained weights, and an empty optimizer."""
    state = read_state(twin, run / "initial.safetensors")
    if pretrained is not None:
        state |= {name: each.double() for name, each in load_file(Path(pretrained).with_suffix(".safetensors")).items()}
    slots = {key: name for name in twin.optimizer.trained for key in twin.optimizer.slots_of(name)}
    return state | {key: torch.zeros_like(state[name]) for key, name in slots.items()}


def with_classes(state: dict[str, Tensor], classes: list[int]) -> dict[str, Tensor]:
    """Keeps the sampled rows of the class weights and their optimizer state. The other rows become tensors that must not change."""
    split = dict(state)
    for name in filter(lambda name: name.endswith(HEAD), state):
        others = [row for row in range(len(state[name])) if row not in classes]
        split |= {name: state[name][classes], f"{name} (not sampled)": state[name][others]}
    return split


def replay(run: Path) -> Iterator[dict]:
    draws = json.loads((run / "draws.json").read_text())
    recipe = Recipe(draws["recipe"])
    has_head = any(loss["kind"] != "pair-circle" for loss in draws["recipe"]["losses"])
    twin = Twin(recipe, has_head, draws["stepsPerEpoch"], draws["microBatchSizes"])
    images = TrainingImages(recipe)
    pretrained = recipe["model.initialWeights"]
    is_bf16 = recipe.one_of("precision", "fp32", "bf16") == "bf16"
    recipe.refuse_unread_keys()

    state = initial_state(twin, run, pretrained)
    logged = json.loads((run / "history.json").read_text())["steps"]["columns"]
    steps = zip(range(len(twin.optimizer.rates)), draws["steps"], logged["loss"], logged["gradientNorm"], strict=True)
    for step, draw, loss, gradient_norm in steps:
        checkpoint = run / f"checkpoints/step-{step + 1:06}"
        next_state = read_state(twin, checkpoint / "model.safetensors", checkpoint / "optimizer.safetensors")
        images_BCHW, labels_B = images.batch(draw["images"])
        before, stored = state, next_state
        if (classes := draw["sampledClasses"]) is not None:
            before, stored = with_classes(before, classes), with_classes(stored, classes)
            labels_B = torch.tensor([classes.index(label) for label in labels_B.tolist()])
        if is_bf16:
            report = compare_with_autocast(twin, before, stored, images_BCHW, labels_B, step)
        else:
            report = compare_step(partial(twin.step, before, images_BCHW, labels_B, step), before, stored, loss, gradient_norm)
        yield dict(step=step, epoch=step // draws["stepsPerEpoch"], **report)
        state = next_state


if __name__ == "__main__":
    torch.set_num_threads(1)
    for run in map(str.strip, sys.stdin):
        try:
            answer = dict(steps=list(replay(Path(run))))
        except Exception:
            answer = dict(error=traceback.format_exc())
        print(json.dumps(dict(event="replayed", run=run, **answer)), flush=True)
