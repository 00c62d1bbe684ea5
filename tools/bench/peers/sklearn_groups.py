"""Scores Circlet's groups beside scikit-learn's DBSCAN and average linkage.

Reads a JSON list of {file, groups} from stdin. Each peer gets the one threshold that suits all the files best.
"""

import json
import sys

import numpy as np
from scipy.cluster.hierarchy import fcluster, linkage
from scipy.spatial.distance import squareform
from sklearn.cluster import DBSCAN, AgglomerativeClustering
from sklearn.metrics.cluster import contingency_matrix


def f_scores(classes, groups):
    """Returns pairwise and BCubed F. An image of group -1 is a group of its own."""
    groups = np.where(groups < 0, -1 - np.arange(len(groups)), groups)
    table = contingency_matrix(classes, groups, sparse=True).tocoo()
    both, by_class, by_group = table.data, np.bincount(table.row, table.data), np.bincount(table.col, table.data)
    pairs = lambda sizes: (sizes * (sizes - 1)).sum()
    precision, recall = ((both**2 / sizes).sum() / len(groups) for sizes in (by_group[table.col], by_class[table.row]))
    return 200 * pairs(both) / (pairs(by_class) + pairs(by_group)), 200 * precision * recall / (precision + recall)


def report(name, scores):
    print(f"{name:40}", *(f"{pairwise:.1f} / {bcubed:.1f}  " for pairwise, bcubed in scores))


sets = []
for given in json.load(sys.stdin):
    with open(given["file"], encoding="utf-8") as lines:
        rows = [json.loads(line) for line in lines]
    vectors = np.array([row["embedding"] for row in rows], np.float32)
    vectors /= np.linalg.norm(vectors, axis=1, keepdims=True)
    classes = np.unique([row["class"] for row in rows], return_inverse=True)[1]
    sets.append((classes, np.maximum(0, 1 - vectors @ vectors.T), np.array(given["groups"])))
report("Circlet", [f_scores(classes, groups) for classes, _, groups in sets])

thresholds = np.arange(0.06, 0.81, 0.02)
# scikit-learn cuts SciPy's tree, so the search builds that tree once.
trees = [linkage(squareform(distances, checks=False), "average") for _, distances, _ in sets]
best = max(thresholds, key=lambda t: np.sum([f_scores(s[0], fcluster(tree, t, "distance")) for s, tree in zip(sets, trees)]))
peer = AgglomerativeClustering(None, metric="precomputed", linkage="average", distance_threshold=best)
report(f"average linkage, distance {best:.2f}", [f_scores(classes, peer.fit_predict(d)) for classes, d, _ in sets])



def dbscan_scores(classes, distances):
    """Returns the scores at each setting. Once one group has nine tenths of the images, wider distances are not tried."""
    scores = {}
    for core in (2, 3):
        largest = 0
        for t in thresholds:
            if largest < 0.9 * len(classes):
                groups = DBSCAN(t, min_samples=core, metric="precomputed").fit_predict(distances)
                largest = np.bincount(groups[groups >= 0], minlength=1).max()
            scores[f"DBSCAN, distance {t:.2f}, core of {core}"] = f_scores(classes, groups)
    return scores


by_set = [dbscan_scores(classes, distances) for classes, distances, _ in sets]
tried = {setting: [scores[setting] for scores in by_set] for setting in by_set[0]}
report(*max(tried.items(), key=lambda entry: np.sum(entry[1])))
