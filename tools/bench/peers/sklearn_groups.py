"""Scores Circlet's groups beside scikit-learn's HDBSCAN and SciPy's average linkage.

Reads a JSON list of {file, heaps} from stdin. A heap is a {name, rows, groups}, and heaps of one name are averaged.
Average linkage gets the threshold that the true labels show to be best for that name.
"""

import json
import sys

import numpy as np
from scipy.cluster.hierarchy import fcluster, linkage
from scipy.spatial.distance import squareform
from sklearn.cluster import HDBSCAN
from sklearn.metrics.cluster import contingency_matrix


def f_scores(classes, groups):
    """Returns pairwise and BCubed F. An image of group -1 is a group of its own. Strangers have no pairwise F."""
    groups = np.where(groups < 0, -1 - np.arange(len(groups)), groups)
    table = contingency_matrix(classes, groups, sparse=True).tocoo()
    both, by_class, by_group = table.data, np.bincount(table.row, table.data), np.bincount(table.col, table.data)
    pairs = lambda sizes: (sizes * (sizes - 1)).sum()
    precision, recall = ((both**2 / sizes).sum() / len(groups) for sizes in (by_group[table.col], by_class[table.row]))
    pairwise = 200 * pairs(both) / (pairs(by_class) + pairs(by_group)) if pairs(by_class) else np.nan
    return pairwise, 200 * precision * recall / (precision + recall)


def scores_of(vectors, classes, groups):
    """Returns the scores of Circlet, of HDBSCAN, and of average linkage at each threshold."""
    distances = squareform(np.maximum(0, 1 - vectors @ vectors.T), checks=False)
    euclidean = squareform(np.sqrt(2 * distances))
    hdbscan = HDBSCAN(min_cluster_size=3, metric="precomputed", copy=False).fit_predict(euclidean)
    tree = linkage(distances, "average")
    cuts = [fcluster(tree, distance, "distance") for distance in np.arange(0.06, 0.91, 0.02)]
    return [f_scores(classes, found) for found in (groups, hdbscan, *cuts)]


print(f"{'':22}{'Circlet':16}{'HDBSCAN':16}Average linkage")
for given in json.load(sys.stdin):
    with open(given["file"], encoding="utf-8") as lines:
        rows = [json.loads(line) for line in lines]
    vectors = np.array([row["embedding"] for row in rows])
    vectors /= np.linalg.norm(vectors, axis=1, keepdims=True)
    classes = np.array([row["class"] for row in rows])
    by_name = {}
    for heap in given["heaps"]:
        scores = scores_of(vectors[heap["rows"]], classes[heap["rows"]], np.array(heap["groups"]))
        by_name.setdefault(heap["name"], []).append(scores)
    print(given["file"])
    for name, draws in by_name.items():
        circlet, hdbscan, *cuts = np.mean(draws, axis=0)
        print(f"  {name:18}", *(f"{a:5.1f} / {b:5.1f}  " for a, b in (circlet, hdbscan, max(cuts, key=np.nansum))))
