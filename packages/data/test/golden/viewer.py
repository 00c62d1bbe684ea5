"""Image files in the forms that users have, and what PIL shows of each: python viewer.py > viewer.json, with Pillow and numpy."""
import base64
import io
import json

import numpy as np
import PIL
from PIL import Image, ImageOps

y, x = np.mgrid[:6, :9]
rgb = Image.fromarray(np.dstack([20 + 25 * x, 30 + 40 * y, 220 - 10 * x - 20 * y]).astype('uint8'))
rgba = rgb.copy()
rgba.putalpha(Image.fromarray((x * 31).astype('uint8')))
gray16 = Image.fromarray(np.asarray(rgb.convert('L')).astype('uint16') * 257)
palette = rgb.quantize(16)
cmyk = Image.merge('CMYK', [*rgb.convert('CMYK').split()[:3], Image.fromarray((y * 20).astype('uint8'))])
JPEG = {'quality': 95, 'subsampling': 0, 'optimize': True}


def exif(orientation):
    tags = Image.Exif()
    tags[0x0112] = orientation
    return tags


forms = {
    **{f'orientation-{o}.jpg': (rgb, {**JPEG, 'exif': exif(o)}) for o in range(1, 9)},
    'orientation.png': (rgb, {'exif': exif(6)}),
    'orientation.webp': (rgb, {'lossless': True, 'exif': exif(8)}),
    'orientation.tif': (rgb, {'exif': exif(3)}),
    'orientation.avif': (rgb, {'quality': 100, 'subsampling': '4:4:4', 'exif': exif(6)}),
    'orientation-cmyk.jpg': (cmyk, {**JPEG, 'exif': exif(6)}),
    'progressive.jpg': (rgb, {**JPEG, 'progressive': True}),
    'cmyk.jpg': (cmyk, JPEG),
    'cmyk.tif': (cmyk, {}),
    'gray16.png': (gray16, {}),
    'gray16.tif': (gray16, {}),
    'big.tif': (rgb, {'big_tiff': True}),
    'lzw.tif': (rgb, {'compression': 'tiff_lzw'}),
    'bilevel.tif': (rgb.convert('1'), {'compression': 'group4'}),
    'alpha.png': (rgba, {}),
    'gray-alpha.png': (rgba.convert('LA'), {}),
    'alpha.webp': (rgba, {'lossless': True}),
    'alpha.tif': (rgba, {}),
    'palette-transparent.png': (palette, {'transparency': 3}),
    'palette-transparent.gif': (palette, {'transparency': 3}),
    'animated.gif': (palette, {'save_all': True, 'append_images': [ImageOps.invert(rgb)]}),
    'two-frames.mpo': (rgb, {**JPEG, 'save_all': True, 'append_images': [ImageOps.invert(rgb)]}),
    'rgb.bmp': (rgb, {}),
    'rgbx.bmp': (rgba, {}),
    'palette.bmp': (palette, {}),
    'gray.bmp': (rgb.convert('L'), {}),
    'bilevel.bmp': (rgb.convert('1'), {}),
}
images = {}
for name, (image, options) in forms.items():
    file = io.BytesIO()
    image.save(file, Image.registered_extensions()[name[name.index('.') :]], **options)
    shown = ImageOps.exif_transpose(Image.open(file))
    if shown.mode.startswith('I'):  # PIL's own conversion clips 16 bits; a viewer scales them.
        shown = Image.fromarray((np.asarray(shown) >> 8).astype('uint8'))
    shown = Image.alpha_composite(Image.new('RGBA', shown.size, 'white'), shown.convert('RGBA')).convert('RGB')
    encoded = [base64.b64encode(data).decode() for data in (file.getvalue(), shown.tobytes())]
    images[name] = {'file': encoded[0], 'height': shown.height, 'width': shown.width, 'rgb': encoded[1]}
print(json.dumps({'pillow': PIL.__version__, 'images': images}))
