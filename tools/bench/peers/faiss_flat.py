"""Searches the vectors of an index's SQLite file with faiss's IndexFlatIP on one thread.

Each line of the input is a JSON list of queries. They are searched one at a time, as a server gets them.
"""
import json
import sqlite3
import sys
import time

import faiss
import numpy as np

faiss.omp_set_num_threads(1)
index = faiss.IndexFlatIP(int(sys.argv[2]))
cursor = sqlite3.connect(sys.argv[1]).execute("SELECT vector FROM vectors ORDER BY id")
while rows := cursor.fetchmany(50_000):
    index.add(np.frombuffer(b"".join(row[0] for row in rows), np.float32).reshape(-1, index.d))
for line in sys.stdin:
    queries = np.array(json.loads(line), np.float32)
    start = time.process_time()
    ids = [(index.search(query[None], 10)[1][0] + 1).tolist() for query in queries]
    print(json.dumps({"seconds": (time.process_time() - start) / len(queries), "ids": ids}), flush=True)
