import { commandLine, EXIT } from '@circlet/common';
import type { HubOptions } from '@circlet/storage';
import type { Command } from '../command.ts';
import { FACE_FLAGS } from '../face-flags.ts';
import { PLUGIN, PRETRAINED_FLAGS, SET } from '../shared-flags.ts';
import { convertWeights, type ImportFlags } from '../../operations/import-weights.ts';

export const command: Command<ImportFlags> = {
  group: 'Use a model',
  summary: 'Make a model from PyTorch or ONNX weights',
  description:
    'Makes a model from PyTorch or ONNX weights. To fine-tune them you need no import: pass --pretrained=FILE to launch.',
  flags: [
    {
      name: 'weights',
      value: 'FILE',
      help: 'A safetensors, PyTorch or ONNX file, a Hugging Face model’s folder, or hf://OWNER/NAME (docs/train/weights-and-export.md)',
      isRequired: true,
    },
    {
      name: 'recipe',
      value: 'NAME|FILE',
      help: 'Recipe that describes their network and its input; an ONNX file and a Hugging Face ResNet or ViT need none',
    },
    { name: 'out', value: 'FOLDER', help: 'Folder that receives model.safetensors and recipe.yaml', isRequired: true },
    {
      name: 'names',
      value: 'NAME',
      help: 'Naming scheme of the tensors: insightface, torchvision, timm, transformers, fast-reid, pretrainedmodels, dinov2 or circlet; auto detects it',
      default: 'auto',
    },
    { name: 'drop-unused', help: 'Leave out a head that the recipe’s network has no place for, such as MoCo’s' },
    ...PRETRAINED_FLAGS,
    { name: 'image-size', value: 'N|HxW', help: 'Size in pixels to which images are resized' },
    ...FACE_FLAGS,
    SET,
    PLUGIN,
  ],
  examples: [
    'import --weights=backbone.pth --recipe=face-r100 --out=runs/arcface-r100',
    'import --weights=hf://timm/resnet18.a1_in1k --out=runs/resnet18',
    'import --weights=model.onnx --mean=0.5 --std=0.5 --out=runs/imported',
  ],
  run: importWeights,
};

const log: HubOptions['log'] = (level, text) => process.stderr.write(`${level === 'warn' ? 'warning: ' : ''}${text}\n`);

/** Runs the command, and returns its exit code. @throws as `convertWeights` */
export async function importWeights(flags: ImportFlags): Promise<number> {
  const { model, description } = await convertWeights(flags, log);
  process.stdout.write(`${description}${model} and its recipe are written. Evaluate the model with:\n`);
  process.stdout.write(`  ${commandLine('evaluate')} --model=${flags.out} --data=PATH\n`);
  return EXIT.OK;
}
