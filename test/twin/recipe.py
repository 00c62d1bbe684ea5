"""Gives the twin a run's recipe, and refuses the keys that the twin does not implement."""

from typing import Any

# These keys, and all keys below them, must not change what a step computes. A run may give them any value.
WITHOUT_EFFECT = (
    "name", "description", "threads", "validation.everySteps", "validation.everyEpochs", "validation.bestCheckpoint",
    "checkpoints", "model.pretrainedOn", "model.recompute", "model.onnx.graph", "head.sharded", "data.cacheFeatures",
    "data.decoders", "data.maxBroken", "batch.keepActivations", "batch.shardAnchors", "optimizer.maxRefused",
    "collective.bucketMegabytes", "collective.firstBucketMegabytes", "collective.algorithm",
)  # fmt: skip

# These keys reach the twin through the random draws (draws.ts).
DRAWN = (
    "seed", "batch.shardSize", "batch.spreadClasses", "batch.shuffle", "head.sampleRate", "data.sampler", "data.augmentation.flip",
    "data.augmentation.erase", "data.augmentation.randomResizedCrop", "model.zeroInitResidual", "model.embeddingBias",
)  # fmt: skip

# The twin implements only this value of these keys, unless it reads them. It also accepts any key that is null or empty.
ONLY_VALUES = {
    "tf32": False, "deterministic": False, "collective.wire": "fp32",
    "model.depth": 50, "model.width": 1, "model.dropout": 0, "model.firstStageStride": 2, "model.lastStride": 1,
    "model.stemPool": "padded", "model.diversityWeight": 0, "data.kind": "auto", "data.readerVersion": 6,
    "data.layout": "auto", "data.classLevel": "auto", "data.unknownLabels": "auto", "data.outsideLinks": False,
    "data.unseenBy": "class", "data.quarterTurns": False, "data.resize.valueRange": "auto",
    "data.augmentation.rotation": 0, "data.augmentation.scale": 0, "data.augmentation.grey": 0,
}  # fmt: skip


class Recipe:
    """Looks up dotted keys such as `losses.0.gamma`, and remembers which have been read."""

    def __init__(self, tree: dict) -> None:
        self.values = flatten(tree)
        self.num_losses = len(tree["losses"])
        self.read: set[str] = set()

    def __getitem__(self, key: str) -> Any:
        """Returns None for a key that the recipe leaves out."""
        self.read.add(key)
        return self.values.get(key)

    def one_of(self, key: str, *implemented: Any) -> Any:
        if self[key] not in implemented:
            raise NotImplementedError(f"The twin does not implement {key}={self[key]!r}.")
        return self[key]

    def refuse_unread_keys(self) -> None:
        def is_implemented(key: str, value: Any) -> bool:
            is_listed = any(is_below(key, prefix) for prefix in WITHOUT_EFFECT + DRAWN)
            return is_listed or key in self.read or value in (None, [], ONLY_VALUES.get(key))

        unread = [f"{key}={value!r}" for key, value in self.values.items() if not is_implemented(key, value)]
        if unread:
            raise NotImplementedError(f"The twin does not implement {', '.join(unread)}.")


def is_below(name: str, prefix: str) -> bool:
    return f"{name}.".startswith(f"{prefix}.")


def flatten(tree: dict, prefix: str = "") -> dict[str, Any]:
    flat = {}
    for key, value in tree.items():
        path = f"{prefix}{key}"
        children = dict(enumerate(value)) if path == "losses" else value
        flat |= flatten(children, f"{path}.") if isinstance(children, dict) else {path: value}
    return flat
