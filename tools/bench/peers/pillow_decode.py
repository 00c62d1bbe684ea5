"""Prints Pillow's CPU milliseconds for each JPEG that the standard input lists: draft mode, then Resize(256)."""
import io, sys, time
from PIL import Image

files = [open(path, "rb").read() for path in sys.stdin.read().splitlines()]
Image.open(io.BytesIO(files[0])).load()
begun = time.process_time()
for file in files:
    image = Image.open(io.BytesIO(file))
    image.draft("RGB", (256, 256))
    scale = 256 / min(image.size)
    image.convert("RGB").resize((int(image.width * scale), int(image.height * scale)), Image.BICUBIC)
print(1000 * (time.process_time() - begun) / len(files))
