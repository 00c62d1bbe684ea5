"""Writes hub-parquet/: 14 images of one pixel, whose grey level is ten times their number, as the Hub stores a data set.

Needs pyarrow. The schema's metadata is what `datasets` writes for the features Image and ClassLabel.
"""
import json, os
import pyarrow as pa, pyarrow.parquet as pq

features = {
    "image": {"_type": "Image"},
    "label": {"names": ["mug", "crane", "crane", "杯子"], "_type": "ClassLabel"},
    "file_name": {"dtype": "string", "_type": "Value"},
}
image = pa.struct([("bytes", pa.binary()), ("path", pa.string())])
schema = pa.schema(
    [("image", image), ("label", pa.int64()), ("file_name", pa.string())],
    {"huggingface": json.dumps({"info": {"features": features}})},
)
folder = os.path.join(os.path.dirname(__file__), "hub-parquet", "data")
os.makedirs(folder, exist_ok=True)
for name, numbers, compression in [
    ("train-00000-of-00002", range(5), "snappy"),
    ("train-00001-of-00002", range(5, 10), "zstd"),
    ("validation-00000-of-00001", range(10, 14), "gzip"),
]:
    rows = [
        {
            "image": {"bytes": b"P5 1 1 255\n" + bytes([10 * n]), "path": None if n % 2 else "/tmp/same.pgm"},
            "label": -1 if n == 13 else n % 4,
            "file_name": f"{n}.jpg",
        }
        for n in numbers
    ]
    table = pa.Table.from_pylist(rows, schema)
    pq.write_table(table, f"{folder}/{name}.parquet", compression=compression, row_group_size=2, write_statistics=False)
