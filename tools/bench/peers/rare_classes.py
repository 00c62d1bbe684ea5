"""Trains class weights alone, and reports how short the rows of rare classes get: python rare_classes.py

The head is a slice of face-r100's on MS1MV2. It has 1/256 of the classes and of the batch, so a class is a positive and a negative
as often as there, and each image has the same gradient. Embeddings are class centres plus noise. The backbone is only a gradient
norm. The formulas are those of the paper's Eq. 6 and of torch.optim.SGD.
"""

import json

import numpy as np

CLASSES, BATCH, FULL_BATCH, DIMENSION, STEPS_PER_EPOCH, EPOCHS = 335, 2, 512, 512, 11_400, 3
GAMMA, MARGIN, RATE, MOMENTUM, DECAY, CLIP, FLOOR = 256, 0.25, 0.1, 0.9, 5e-4, 5, 0.005
BACKBONE_NORM = 200


def unit(rows: np.ndarray) -> np.ndarray:
    return rows / np.linalg.norm(rows, axis=1, keepdims=True)


def circle_gradient(cosines_BC: np.ndarray, labels_B: np.ndarray) -> np.ndarray:
    targets = np.arange(BATCH), labels_B
    slopes_BC = GAMMA * np.maximum(cosines_BC + MARGIN, 0)
    slopes_BC[targets] = GAMMA * (1 + MARGIN - cosines_BC[targets])
    logits_BC = slopes_BC * (cosines_BC - MARGIN)
    logits_BC[targets] = slopes_BC[targets] * (cosines_BC[targets] - 1 + MARGIN)
    errors_BC = np.exp(np.maximum(logits_BC - logits_BC.max(1, keepdims=True), -40))
    errors_BC /= errors_BC.sum(1, keepdims=True)
    errors_BC[targets] -= 1
    return errors_BC * slopes_BC / FULL_BATCH


def train(similarity: float, clips_head: bool, floor: float) -> dict:
    """`similarity` is the cosine of an embedding to its class's centre. Half of the classes have one to three images."""
    random = np.random.default_rng(1)
    sizes_C = np.where(np.arange(CLASSES) % 2, random.integers(1, 4, CLASSES), 134)
    images = np.repeat(np.arange(CLASSES), sizes_C)
    centres_CD = unit(random.standard_normal((CLASSES, DIMENSION), np.float32))
    weights_CD = 0.01 * random.standard_normal((CLASSES, DIMENSION), np.float32)
    velocity_CD, shortest_C, num_stalled = np.zeros_like(weights_CD), np.full(CLASSES, np.inf), 0
    order = np.concatenate([np.resize(random.permutation(images), STEPS_PER_EPOCH * BATCH) for _ in range(EPOCHS)])
    for labels_B in order.reshape(-1, BATCH):
        noise_BD = unit(random.standard_normal((BATCH, DIMENSION), np.float32))
        embeddings_BD = unit(similarity * centres_CD[labels_B] + (1 - similarity**2) ** 0.5 * noise_BD)
        norms_C = np.sqrt(np.einsum("cd,cd->c", weights_CD, weights_CD))
        shortest_C = np.minimum(shortest_C, norms_C)
        inverse_C = (norms_C >= 1e-6) / norms_C
        cosines_BC = embeddings_BD @ weights_CD.T * inverse_C
        scaled_BC = circle_gradient(cosines_BC, labels_B) * inverse_C
        along_C = (scaled_BC * cosines_BC).sum(0) * inverse_C
        head_norm = max(0, ((embeddings_BD @ embeddings_BD.T @ scaled_BC) * scaled_BC).sum() - ((along_C * norms_C) ** 2).sum()) ** 0.5
        scale = float(CLIP / np.hypot(BACKBONE_NORM, head_norm)) if clips_head else 1
        num_stalled += scale < 0.5 * CLIP / BACKBONE_NORM
        decay_C = DECAY * (np.maximum(weights_CD.max(1), -weights_CD.min(1)) >= floor) if floor else DECAY
        velocity_CD *= MOMENTUM
        velocity_CD += (scale * scaled_BC.T) @ embeddings_BD
        velocity_CD += (decay_C - scale * along_C).astype(np.float32)[:, None] * weights_CD
        weights_CD -= RATE * velocity_CD
    shares = {f"rowsBelow{limit:g}": round((shortest_C < limit).mean(), 3) for limit in (1e-2, 1e-3, 1e-6)}
    return dict(shortest=float(f"{shortest_C.min():.2g}"), **shares, stepsAtHalfSpeed=num_stalled)


for similarity in (0.7, 0.8):
    for clips_head, floor in ((True, 0), (True, FLOOR), (False, 0)):
        print(json.dumps(dict(similarity=similarity, clipsHead=clips_head, floor=floor, **train(similarity, clips_head, floor))), flush=True)
