import { UsageError } from '@circlet/common';
import { isHubUrl, parseHubUrl } from '@circlet/storage';
import { EXPORT_GUIDE } from './onnx-backbone.ts';

export type Library = 'timm' | 'transformers' | 'open_clip';

const EXPORT =
  "program = torch.onnx.export(model, (images,), dynamo=True, dynamic_shapes=[{0: 'batch'}], optimize=False)";

/** Returns the Python that exports a model with its parameter names, its batch norms and its preprocessing. */
function exportLines(library: Library, source: string): string[] {
  const hub = isHubUrl(source) ? parseHubUrl(source) : null;
  const quoted = JSON.stringify;
  if (library === 'timm') {
    return [
      'import json, timm, torch',
      `model = timm.create_model(${quoted(hub === null ? `local-dir:${source}` : `hf-hub:${hub.repo}@${hub.revision}`)}, pretrained=True, num_classes=0).eval()`,
      "images = torch.randn(2, *model.pretrained_cfg['input_size'])",
      EXPORT,
      "program.model.metadata_props['pretrained_cfg'] = json.dumps(model.pretrained_cfg)",
      "program.save('model.onnx')",
    ];
  }
  if (library === 'open_clip') {
    // OpenCLIP's `hf-hub:` takes no revision.
    const download = `huggingface_hub.snapshot_download(${quoted(hub?.repo)}, revision=${quoted(hub?.revision)}, allow_patterns='open_clip_*')`;
    return [
      'import huggingface_hub, json, open_clip, torch',
      `folder = ${hub === null ? quoted(source) : download}`,
      "model = open_clip.create_model('local-dir:' + folder).visual.eval()",
      'images = torch.randn(2, 3, *open_clip.utils.to_2tuple(model.image_size))',
      EXPORT,
      "program.model.metadata_props['preprocess_cfg'] = json.dumps(model.preprocess_cfg)",
      "program.save('model.onnx')",
    ];
  }
  const name = hub === null ? quoted(source) : `${quoted(hub.repo)}, revision=${quoted(hub.revision)}`;
  return [
    'import torch, transformers',
    `processor = transformers.AutoImageProcessor.from_pretrained(${name})`,
    `model = transformers.AutoModel.from_pretrained(${name}).eval()`,
    // CLIP's `vision_model` ends before the projection that makes its features comparable with its texts.
    'class Projected(torch.nn.Module):',
    '    def __init__(self, clip):',
    '        super().__init__()',
    '        self.vision_model, self.visual_projection = clip.vision_model, clip.visual_projection',
    '    def forward(self, images):',
    '        return self.visual_projection(self.vision_model(images).pooler_output)',
    '',
    "model = Projected(model).eval() if hasattr(model, 'visual_projection') else getattr(model, 'vision_model', model)",
    "images = processor([torch.rand(3, 256, 256)] * 2, return_tensors='pt').pixel_values",
    EXPORT,
    "program.model.metadata_props['preprocessor_config'] = processor.to_json_string()",
    "program.save('model.onnx')",
  ];
}

/** The error for a model of timm, transformers or OpenCLIP that is none of the built-in networks. */
export function needsExport(library: Library, source: string): UsageError {
  return new UsageError(
    `${source} is not one of Circlet's built-in networks. Export it as ONNX with these lines of Python, which need the package onnxscript, and pass model.onnx instead:\n\n` +
      `${exportLines(library, source).join('\n')}\n\n` +
      `See ${EXPORT_GUIDE}. If a built-in backbone or a plugin has this network, describe it with --recipe.`,
  );
}
