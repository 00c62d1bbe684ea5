"""Writes vit.json: outputs and gradients of small ViTs of transformers and timm, in float64. Needs torch, transformers and timm."""
import json
import math
import tempfile
import zlib
from pathlib import Path

import timm
import torch
import transformers as hf
from safetensors.torch import load_file, save_file

SHARED = dict(hidden_size=12, num_hidden_layers=12, num_attention_heads=3, patch_size=4, attn_implementation='eager')


def pattern(name, shape):
    """The same values as `pattern(crc32(name) % 100000, length)` of tools/testing/network-values.ts."""
    state, values = (zlib.crc32(name.encode()) % 100000 * 2654435761 + 1) % 2**32 or 1, []
    for _ in range(math.prod(shape)):
        state ^= state << 13 & 0xFFFFFFFF
        state ^= state >> 17
        state ^= state << 5 & 0xFFFFFFFF
        values.append(state / 2**31 - 1)
    return torch.tensor(values, dtype=torch.float64).reshape(shape)


def weight(name, shape):
    if name.endswith('weight') and len(shape) > 1:
        return pattern(name, shape) * (3 / math.prod(shape[1:])) ** 0.5
    return 0.3 * pattern(name, shape) + name.endswith(('weight', 'gamma', 'lambda1'))


def as_file(model):
    """Returns the tensors under the names that the library's files have."""
    if not isinstance(model, hf.PreTrainedModel):
        return model.state_dict()
    with tempfile.TemporaryDirectory() as folder:
        model.save_pretrained(folder)
        return {name: t.clone() for name, t in load_file(f'{folder}/model.safetensors').items()}


def filled(model):
    tensors = {name: weight(name, t.shape) for name, t in as_file(model).items()}
    if not isinstance(model, hf.PreTrainedModel):
        model.double().load_state_dict(tensors)
        return model.eval()
    with tempfile.TemporaryDirectory() as folder:
        model.config.save_pretrained(folder)
        save_file(tensors, f'{folder}/model.safetensors', {'format': 'pt'})
        return type(model).from_pretrained(folder, dtype=torch.float64, attn_implementation='eager')


def case(title, names, options, model, forward):
    model = filled(model)
    embeddings = forward(model, pattern('images', (2, *options['inputShape'])).permute(0, 3, 1, 2))
    (embeddings * pattern('loss', embeddings.shape)).sum().backward()
    for parameter in model.parameters():
        parameter.data = torch.zeros_like(parameter) if parameter.grad is None else parameter.grad
    rounded = lambda x: float(f'{x:.7g}')
    # Each tensor has its shape, then its gradient's product with a pattern, then that gradient's norm.
    tensors = {
        name: ' '.join(['x'.join(map(str, g.shape)), f"{(g * pattern('d' + name, g.shape)).sum():.6g}", f'{g.norm():.6g}'])
        for name, g in as_file(model).items()
    }
    return dict(title=title, names=names, options=options, embeddings=[rounded(x) for x in embeddings.flatten().tolist()], tensors=tensors)


def class_and_mean(model, images):
    tokens = model(images).last_hidden_state
    return torch.cat([tokens[:, 0], tokens[:, 3:].mean(1)], 1)


cases = [
    case('Dinov2Model', 'transformers', dict(inputShape=[12, 8, 3], pretrainedImageSize=28),
         hf.Dinov2Model(hf.Dinov2Config(image_size=28, **SHARED)), lambda model, x: model(x).pooler_output),
    case('Dinov2WithRegistersModel', 'transformers', dict(inputShape=[8, 24, 3], pretrainedImageSize=20, registers=2, pooling='class-and-mean'),
         hf.Dinov2WithRegistersModel(hf.Dinov2WithRegistersConfig(image_size=20, num_register_tokens=2, **SHARED)), class_and_mean),
    case('ViTForImageClassification', 'transformers', dict(inputShape=[12, 12, 3], pretrainedImageSize=8, layerScale=False, layerNormEpsilon=1e-12),
         hf.ViTForImageClassification(hf.ViTConfig(image_size=8, intermediate_size=48, **SHARED)),
         lambda model, x: model.vit(x, interpolate_pos_encoding=True).last_hidden_state[:, 0]),
    case('vit_small_patch14_reg4_dinov2', 'timm', dict(inputShape=[8, 8, 3], pretrainedImageSize=8, registers=4),
         timm.create_model('vit_small_patch14_reg4_dinov2', img_size=8, patch_size=4, embed_dim=12, num_heads=3), lambda model, x: model(x)),
]
Path(__file__).with_name('vit.json').write_text(json.dumps(cases, indent=2) + '\n')
