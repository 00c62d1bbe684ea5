"""Applies a recipe's optimizer and learning rate schedule with torch.optim."""

import math

import torch
from recipe import Recipe, is_below
from torch import Tensor
from torch.optim.lr_scheduler import ChainedScheduler, CosineAnnealingLR, LinearLR, MultiStepLR, SequentialLR

HEAD = "head.weight"

# These are the names of the optimizer's state in a checkpoint and in PyTorch.
SLOTS = {"sgd": {"momentum": "momentum_buffer"}, "adam": {"first": "exp_avg", "second": "exp_avg_sq"}}


def learning_rates(recipe: Recipe, steps_per_epoch: int) -> list[float]:
    """Returns the rate of every step of the run."""

    def nearest(steps: float) -> int:
        return math.floor(steps + 0.5)

    num_steps = nearest(recipe["epochs"] * steps_per_epoch)
    warmup_from = recipe["schedule.warmupFrom"]
    warmup_steps = recipe["schedule.warmupSteps"] + nearest(recipe["schedule.warmupEpochs"] * steps_per_epoch)
    optimizer = torch.optim.SGD([torch.zeros(1)], recipe["optimizer.learningRate"])
    warmup = LinearLR(optimizer, warmup_from if warmup_steps > 0 else 1, total_iters=warmup_steps)
    if recipe.one_of("schedule.kind", "step", "cosine") == "step":
        recipe.one_of("schedule.dropsInWarmup", True if warmup_steps > 0 else None)
        milestones = [nearest(fraction * num_steps) for fraction in recipe["schedule.milestones"]]
        scheduler = ChainedScheduler([warmup, MultiStepLR(optimizer, milestones, recipe["schedule.factor"])])
    else:
        start = max(warmup_steps, nearest((recipe["schedule.holdUntil"] or 0) * num_steps))
        cosine = CosineAnnealingLR(optimizer, num_steps - start, recipe["schedule.final"] * recipe["optimizer.learningRate"])
        scheduler = SequentialLR(optimizer, [warmup, cosine], [start])
    rates = []
    for _ in range(num_steps):
        rates += scheduler.get_last_lr()
        optimizer.step()
        scheduler.step()
    return rates


class Optimizer:
    def __init__(self, recipe: Recipe, roles: dict[str, str], steps_per_epoch: int) -> None:
        """`roles` has the type of each parameter that the network does not freeze itself."""
        self.kind = recipe.one_of("optimizer.kind", *SLOTS)
        self.rates = learning_rates(recipe, steps_per_epoch)
        self.max_norm = recipe["optimizer.clipNorm"] or math.inf
        self.clips_head = recipe["optimizer.clipHead"] is not False
        self.decay_floor = recipe["optimizer.headDecayFloor"]
        if self.kind == "sgd":
            self.options = dict(momentum=recipe["optimizer.momentum"], nesterov=recipe["optimizer.nesterov"])
        else:
            self.options = dict(betas=(recipe["optimizer.beta1"], recipe["optimizer.beta2"]), eps=recipe["optimizer.epsilon"])
        self.frozen_steps = recipe["freezeBackbone.steps"]
        self.never_frozen = ["head", *(recipe["freezeBackbone.except"] or [])]
        self.trained: dict[str, tuple[float, float]] = {}
        for name, role in roles.items():
            factor = [1, *(rule["factor"] for rule in recipe["optimizer.rateFactors"] if is_below(name, rule["layer"]))][-1]
            if factor > 0:
                self.trained[name] = (factor, recipe["optimizer.weightDecay"] * (role in recipe["optimizer.decayed"]))

    def first_step_of(self, name: str) -> int:
        """Returns the step at which a parameter or a layer begins to train."""
        return 0 if any(is_below(name, layer) for layer in self.never_frozen) else self.frozen_steps

    def slots_of(self, name: str) -> dict[str, str]:
        return {f"optimizer/{ours}/{name}": theirs for ours, theirs in SLOTS[self.kind].items()}

    def step(self, state: dict[str, Tensor], gradients: dict[str, Tensor], step: int) -> dict[str, Tensor]:
        """Returns the trained parameters and their optimizer state after a step, whose number counts from 0."""
        after, groups, slots = {}, [], {}
        for name in gradients:
            factor, decay = self.trained[name]
            after |= {key: state[key].clone() for key in [name, *self.slots_of(name)]}
            after[name].grad = gradients[name]
            if name == HEAD and self.decay_floor is not None:
                decays_C1 = state[name].abs().amax(1, keepdim=True) >= self.decay_floor
                after[name].grad, decay = gradients[name] + decay * decays_C1.to(state[name]) * state[name], 0
            groups.append(dict(params=[after[name]], lr=factor * self.rates[step], weight_decay=decay))
            slots[after[name]] = {theirs: after[key] for key, theirs in self.slots_of(name).items()}
            slots[after[name]]["step"] = torch.tensor(float(step - self.first_step_of(name)))
        optimizer = (torch.optim.SGD if self.kind == "sgd" else torch.optim.Adam)(groups, **self.options)
        optimizer.state.update(slots)
        optimizer.step()
        return after
