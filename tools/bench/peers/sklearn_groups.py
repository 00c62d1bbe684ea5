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
from sklearn.neighbors import radius_neighbors_graph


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
    vectors = np.array([row["embedding"] for row in rows])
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

graphs = [radius_neighbors_graph(d, thresholds[-1], mode="distance", metric="precomputed") for _, d, _ in sets]
tried = {
    f"DBSCAN, distance {t:.2f}, core of {core}": [
        f_scores(s[0], DBSCAN(t, min_samples=core, metric="precomputed").fit_predict(graph)) for s, graph in zip(sets, graphs)
    ]
    for t in thresholds
    for core in (2, 3)
}
report(*max(tried.items(), key=lambda entry: np.sum(entry[1])))
