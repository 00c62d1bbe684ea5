"""Scores embeddings by Market-1501's single-query protocol, with NumPy alone.

Usage: python3 score.py query.npy gallery.npy

Both files come from `circlet embed`. Each image's person and camera are read from its name, such as 0002_c1s1_000451_03.jpg.
"""
import json
import re
import sys
from pathlib import Path

import numpy as np

JUNK = -1


def load(path: str) -> tuple[np.ndarray, np.ndarray, np.ndarray]:
    """Returns the normalized embeddings, the people and the cameras."""
    embeddings = np.load(path).astype(np.float64)
    names = [Path(json.loads(line)["id"]).name for line in Path(f"{path}.items.jsonl").read_text().splitlines()]
    people, cameras = np.array([re.match(r"(-?\d+)_c(\d)", name).groups() for name in names], dtype=int).T
    return embeddings / np.linalg.norm(embeddings, axis=1, keepdims=True), people, cameras


queries, query_people, query_cameras = load(sys.argv[1])
gallery, people, cameras = load(sys.argv[2])
rows = []
for similarities, person, camera in zip(queries @ gallery.T, query_people, query_cameras):
    counts = (people != JUNK) & ((people != person) | (cameras != camera))
    order = np.argsort(-similarities[counts], kind="stable")
    ranks = np.flatnonzero(people[counts][order] == person) + 1
    precisions = np.arange(1, len(ranks) + 1) / ranks
    rows.append([ranks[0] <= 1, ranks[0] <= 5, ranks[0] <= 10, precisions.mean(), precisions[-1]])
scores = dict(zip(["rank-1", "rank-5", "rank-10", "mAP", "mINP"], np.mean(rows, axis=0).tolist()))
print(json.dumps({"queries": len(rows), "gallery": int((people != JUNK).sum()), **scores}))
