"""Peer of bench:latency --ops. It prints the median milliseconds of one run in ONNX Runtime with one thread, by kind of op.

Usage: onnx_ops.py MODEL RUNS"""
import collections
import json
import os
import sys
import tempfile
import timeit

os.environ["ORT_DISABLE_TELEMETRY"] = "1"
import numpy as np
import onnxruntime as ort

model_file, runs = sys.argv[1:]
with tempfile.TemporaryDirectory() as folder:
    options = ort.SessionOptions()
    options.intra_op_num_threads = 1
    options.enable_profiling = True
    options.profile_file_prefix = f"{folder}/profile"
    model = ort.InferenceSession(model_file, options)
    image = model.get_inputs()[0]
    inputs = {image.name: np.random.default_rng(0).random([1, *image.shape[1:]], np.float32)}
    for _ in range(int(runs)):
        model.run(None, inputs)
    with open(model.end_profiling()) as file:
        events = json.load(file)

nodes = collections.defaultdict(list)
for event in events:
    op = event["args"].get("op_name", "")
    if event["name"].endswith("_kernel_time") and op.endswith(("Conv", "MatMul", "Gemm")):
        is_depthwise = op.endswith("Conv") and event["args"]["input_type_shape"][1]["float"][1] == 1
        nodes["depthwise" if is_depthwise else "dense", event["name"]].append(event["dur"] / 1000)
seconds = timeit.repeat(lambda: model.run(None, inputs), number=1, repeat=int(runs))
times = {"dense": 0, "depthwise": 0, "all": 1000 * np.median(seconds)}
for (kind, _), durations in nodes.items():
    times[kind] += np.median(durations)
print(json.dumps(times))
