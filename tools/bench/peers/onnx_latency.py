"""Peer of bench:latency. It embeds one photo after the other with OpenCV and ONNX Runtime.

Usage: onnx_latency.py MODEL THREADS DETECTOR PHOTO..., where DETECTOR is YuNet's file or a dash. It prints one JSON line when
it is ready. For each line on stdin it embeds all photos, and prints the seconds and the first embedding."""
import json
import os
import sys
import time

os.environ["ORT_DISABLE_TELEMETRY"] = "1"
import cv2
import numpy as np
import onnxruntime as ort

model_file, threads, detector_file, *paths = sys.argv[1:]
cv2.setNumThreads(int(threads))
options = ort.SessionOptions()
options.intra_op_num_threads = int(threads)
model = ort.InferenceSession(model_file, options)
name, (_, _, height, width) = model.get_inputs()[0].name, model.get_inputs()[0].shape
detector = None if detector_file == "-" else cv2.FaceDetectorYN.create(detector_file, "", (320, 320), 0.6)
template = np.float32([[38.29, 51.70], [73.53, 51.50], [56.03, 71.74], [41.55, 92.37], [70.73, 92.20]])
template -= [(112 - width) / 2, 0]
files = [np.fromfile(path, np.uint8) for path in paths]


def embed(file):
    image = cv2.imdecode(file, cv2.IMREAD_COLOR)
    if detector is None:
        crop = cv2.resize(image, (width, height))
    else:
        detector.setInputSize(image.shape[1::-1])
        face = max(detector.detect(image)[1], key=lambda face: face[2] * face[3])
        matrix = cv2.estimateAffinePartial2D(face[4:14].reshape(5, 2), template, method=cv2.LMEDS)[0]
        crop = cv2.warpAffine(image, matrix, (width, height))
    return model.run(None, {name: crop[..., ::-1].transpose(2, 0, 1)[None].astype(np.float32) / 127.5 - 1})[0]


print(json.dumps({"version": f"OpenCV {cv2.__version__} and ONNX Runtime {ort.__version__}"}), flush=True)
for _ in sys.stdin:
    wall, cpu = time.perf_counter(), time.process_time()
    rows = [embed(file) for file in files]
    times = {"wall": time.perf_counter() - wall, "cpu": time.process_time() - cpu}
    print(json.dumps({**times, "first": rows[0].ravel().tolist()}), flush=True)
