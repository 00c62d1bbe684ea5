import { UsageError } from '@circlet/common';
import { isHubUrl, parseHubUrl } from '@circlet/storage';
import { EXPORT_GUIDE } from './onnx-backbone.ts';

export type Library = 'timm' | 'transformers';

const EXPORT =
  "program = torch.onnx.export(model, (images,), dynamo=True, dynamic_shapes=[{0: 'batch'}], optimize=False)";

/** Returns the Python that exports a model with its parameter names, its batch norms and its preprocessing. */
function exportLines(library: Library, source: string): string[] {
  const hub = isHubUrl(source) ? parseHubUrl(source) : null;
  if (library === 'timm') {
    return [
      'import json, timm, torch',
      `model = timm.create_model(${JSON.stringify(hub === null ? `local-dir:${source}` : `hf-hub:${hub.repo}`)}, pretrained=True, num_classes=0).eval()`,
      "images = torch.randn(2, *model.pretrained_cfg['input_size'])",
      EXPORT,
      "program.model.metadata_props['pretrained_cfg'] = json.dumps(model.pretrained_cfg)",
      "program.save('model.onnx')",
    ];
  }
  return [
    'import torch, transformers',
    `name = ${JSON.stringify(hub?.repo ?? source)}`,
    'processor = transformers.AutoImageProcessor.from_pretrained(name)',
    'model = transformers.AutoModel.from_pretrained(name).eval()',
    "model = getattr(model, 'vision_model', model)",
    "images = processor([torch.rand(3, 256, 256)] * 2, return_tensors='pt').pixel_values",
    EXPORT,
    "program.model.metadata_props['preprocessor_config'] = processor.to_json_string()",
    "program.save('model.onnx')",
  ];
}

/** The error for a model of timm or transformers that is none of the built-in networks. */
export function needsExport(library: Library, source: string): UsageError {
  return new UsageError(
    `${source} is not one of Circlet's built-in networks. Export it as ONNX with these lines of Python, which need the package onnxscript, and pass model.onnx instead:\n\n` +
      `${exportLines(library, source).join('\n')}\n\n` +
      `See ${EXPORT_GUIDE}. If a built-in backbone or a plugin has this network, describe it with --recipe.`,
  );
}
