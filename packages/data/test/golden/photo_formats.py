"""Writes photo-formats.json: small files of more than 8 bits and in HEIC, with the RGB pixels that are right for them.

Needs numpy, Pillow, pillow-heif and tifffile.
"""
import base64, io, json, os
import numpy as np, pillow_heif, tifffile
from PIL import Image, ImageOps

pillow_heif.register_heif_opener()
text = lambda data: base64.b64encode(data).decode()
rgb = np.random.default_rng(1).random((3, 4, 3))
rgb[0, 0], rgb[0, 1] = 0, 1
grey = rgb[..., 0]


def tiff(values, **options):
    file = io.BytesIO()
    tifffile.imwrite(file, values, photometric="rgb" if values.ndim == 3 else "minisblack", metadata=None, **options)
    return file.getvalue()


def saved(image, format, **options):
    file = io.BytesIO()
    image.save(file, format, **options)
    return file.getvalue()


def deep(values, black, white, encode=tiff):
    levels = np.nan_to_num((values.astype("f8") - black) * 255 / (white - black)).clip(0, 255).round()
    levels = np.broadcast_to(np.atleast_3d(levels), (3, 4, 3))
    return dict(file=text(encode(values)), pixels=text(levels.astype("u1").tobytes()))


def heic(file):
    image = ImageOps.exif_transpose(Image.open(io.BytesIO(file))).convert("RGBA")
    image = Image.alpha_composite(Image.new("RGBA", image.size, "white"), image).convert("RGB")
    return dict(file=text(file), width=image.width, pixels=text(image.tobytes()))


photo = Image.fromarray((rgb * 255).astype("u1")).resize((16, 10), Image.BICUBIC)
transparent = photo.copy()
transparent.putalpha(photo.getchannel(1))


def oriented(orientation):
    exif = Image.Exif()
    exif[0x0112] = orientation
    return saved(photo, "HEIF", exif=exif.tobytes())


ten_bits = io.BytesIO()
pillow_heif.from_bytes("RGB;16", photo.size, (np.asarray(photo).astype("u2") * 257).tobytes()).save(ten_bits)
cases = dict(
    deep={
        "a PNG that uses 12 bits": deep((grey * 4095).astype("u2"), 0, 4095, lambda v: saved(Image.fromarray(v), "PNG")),
        "a PGM that uses 10 bits": deep((grey * 1023).astype("u2"), 0, 1023, lambda v: saved(Image.fromarray(v), "PPM")),
        "16-bit RGB": deep((rgb * 65535).astype("u2"), 0, 65535),
        "a thermal image": deep((29000 + grey * 1000).astype("u2"), 29000, 30000),
        "signed 16 bits": deep((grey * 3000 - 1000).astype("i2"), -1000, 2000),
        "32-bit integers": deep((rgb * 1e6).astype("i4"), 0, 1e6),
        "floats up to 0.8": deep((grey * 0.8).astype("f4"), 0, 1),
        "RGB floats up to 1": deep(rgb.astype("f4"), 0, 1),
        "RGB floats up to 200": deep((rgb * 200).astype("f4"), 0, 255),
        "floats from -1 to 1": deep((grey * 1.6 - 0.8).astype("f4"), -1, 1),
        "depths with NaN": deep(np.where(grey == grey[2, 2], np.nan, 2 + grey * 8).astype("f4"), 2, 10),
        "compressed 64-bit floats": deep(rgb, 0, 1, lambda v: tiff(v, compression="zlib")),
    },
    heic={
        "upright": heic(saved(photo, "HEIF")),
        "rotated": heic(oriented(6)),
        "mirrored": heic(oriented(5)),
        "transparent": heic(saved(transparent, "HEIF")),
        "of 10 bits": heic(ten_bits.getvalue()),
        "whose primary image is its second": heic(
            saved(photo.rotate(180), "HEIF", save_all=True, append_images=[photo], primary_index=1)
        ),
    },
)
with open(os.path.join(os.path.dirname(__file__), "photo-formats.json"), "w") as file:
    print(json.dumps(cases, indent=2), file=file)
