"""Writes vit-pretrained.json: every eighth value of the class token that transformers gives for two test images."""
import json
from pathlib import Path

import torch
from transformers import AutoModel

pixels = torch.arange(2 * 224 * 224 * 3, dtype=torch.float64).mul(0.001).sin().mul(127).add(128).floor()
images = ((pixels.float() - 127.5) / 127.5).reshape(2, 224, 224, 3).permute(0, 3, 1, 2)
golden = {}
for name in ['facebook/dinov2-small', 'google/vit-base-patch16-224']:
    with torch.inference_mode():
        tokens = AutoModel.from_pretrained(name).eval()(images).last_hidden_state
    golden[name] = [round(value, 5) for value in tokens[:, 0].flatten()[::8].tolist()]
Path(__file__).with_name('vit-pretrained.json').write_text(json.dumps(golden) + '\n')
