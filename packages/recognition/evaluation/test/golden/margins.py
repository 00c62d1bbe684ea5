"""Writes margins.json: confidence intervals over classes, by NumPy, SciPy and scikit-learn."""
import json
from pathlib import Path

import numpy as np
from scipy import stats
from sklearn.metrics import roc_auc_score

rng = np.random.default_rng(0)
C, D = 16, 4
labels = np.repeat(np.arange(C), rng.integers(2, 7, C))
spread = rng.uniform(0.1, 0.9, C)[labels, None]
first = (rng.normal(size=(C, D))[labels] + spread * rng.normal(size=(len(labels), D))).round(3)
second = (first + 0.3 * rng.normal(size=first.shape)).round(3)
same = labels[:, None] == labels
t = stats.t.ppf(0.975, C - 1)


def cosines(x):
    x = x / np.linalg.norm(x, axis=1, keepdims=True)
    return x @ x.T - 9 * np.eye(len(x))


def hits(x):
    return (labels[cosines(x).argmax(1)] == labels).astype(float)


def margin(values):
    """The sandwich estimator of a regression on a constant, clustered by class."""
    residuals = values - values.mean()
    return t * np.sqrt(residuals @ same @ residuals * C / (C - 1)) / len(values)


def auc_without(label):
    kept = np.triu(np.outer(labels != label, labels != label), 1)
    return roc_auc_score(same[kept], cosines(first)[kept])


sums, counts = np.bincount(labels, hits(first)), np.bincount(labels)
bootstrap = stats.bootstrap((sums, counts), lambda s, n, axis: s.sum(axis) / n.sum(axis), paired=True, random_state=0)
golden = {
    'labels': labels.tolist(),
    'first': first.ravel().tolist(),
    'second': second.ravel().tolist(),
    'recallAt1': margin(hits(first)),
    'bootstrappedRecallAt1': t * bootstrap.standard_error,
    'difference': (hits(first) - hits(second)).mean(),
    'differenceMargin': margin(hits(first) - hits(second)),
    'rocAuc': t * np.sqrt((C - 1) * np.var([auc_without(label) for label in range(C)])),
}
Path(__file__).with_suffix('.json').write_text(json.dumps(golden) + '\n')
