import type { Network } from '@circlet/backbone';
import { type NamedTensor, type TensorMap, writeSafetensors } from '@circlet/checkpoint';
import { replaceOutput } from '@circlet/common/internal';
import { listOf, WeightsUnsupportedError, WeightsWriteError } from './errors.ts';
import { flattenedChannels, toTorch, withInputsReversed } from './layout.ts';
import { nameMapOf, type WeightNames } from './name-maps.ts';
import { stateDictProblem, toStateDict } from './onnx/backbone-weights.ts';
import type { OnnxBackbone } from './onnx/stored-backbone.ts';
import { isVit, joinVitTensors } from './vit-names.ts';

/**
 * Writes a network's tensors as a safetensors file, with the key names and layouts of another library. It replaces an existing
 * file atomically.
 *
 * @param names - The naming scheme, such as `torchvision` or `timm`.
 * @throws WeightsWriteError
 * @example
 * import { resnet50 } from '@circlet/backbone';
 * const network = resnet50();
 * const { tensors } = await matchWeights(await readWeights('resnet50.pth'), network);
 * await writeWeights('model.safetensors', network, tensors, 'torchvision');
 */
export async function writeWeights(
  path: string,
  network: Network,
  tensors: TensorMap,
  names: WeightNames,
  extraMetadata: Readonly<Record<string, string>> = {},
): Promise<void> {
  const map = nameMapOf(network, names);
  const renamed = [...network.parameters, ...network.buffers].map(({ name }) => {
    const original = tensors.get(name) as NamedTensor;
    const tensor = map.expectsBgr(name) ? withInputsReversed(original) : original;
    const converted = names === 'circlet' ? tensor : toTorch(tensor, flattenedChannels(network, name));
    return [map.toLibrary(name), converted] as const;
  });
  // Other libraries store some of a ViT's tensors differently. For example, timm fuses q, k and v into one layer.
  const written =
    names !== 'circlet' && isVit(network) ? joinVitTensors(network, new Map(renamed), names) : new Map(renamed);
  // Circlet's model files record their training step, which is 0 for weights that no run has saved.
  const metadata = { ...(names === 'circlet' ? { format: 'circlet', step: '0' } : { format: 'pt' }), ...extraMetadata };
  await writeAtomically(path, async (partial) => void (await writeSafetensors(partial, written, metadata)));
}

/**
 * Writes an imported network's tensors as the `state_dict` of the PyTorch model that its graph came from, and returns
 * lines on how to load it. @throws WeightsUnsupportedError if the exporter did not keep the names, WeightsWriteError
 */
export async function writeStateDict(
  path: string,
  network: OnnxBackbone,
  trained: TensorMap,
  metadata: Readonly<Record<string, string>>,
): Promise<string> {
  const problem = stateDictProblem(network);
  if (problem !== null) {
    const remedy =
      'use --format=onnx, or train from an export that keeps names and batch norms (docs/train/weights-and-export.md#any-pytorch-model)';
    throw new WeightsUnsupportedError(path, `would not load into the PyTorch model, because ${problem}`, remedy);
  }
  const { tensors, missing, untrained, added } = toStateDict(network, trained);
  await writeAtomically(
    path,
    async (partial) => void (await writeSafetensors(partial, tensors, { format: 'pt', ...metadata })),
  );
  const head = network.head.map(({ opType }) => opType).join(', ');
  return [
    missing.length > 0 && `Load it with strict=False, because the ONNX file did not have ${listOf(missing)}.\n`,
    untrained.length > 0 && `These tensors come after the embedding, and are not trained: ${listOf(untrained)}.\n`,
    head !== '' &&
      `The embedding comes from ${listOf([network.output])} through ${head}, which the original model lacks.\n`,
    added.length > 0 && `Remove Circlet's own tensors before load_state_dict: ${listOf(added)}.\n`,
  ]
    .filter(Boolean)
    .join('');
}

/** Writes a temporary file and renames it to `path`. @throws WeightsWriteError */
export async function writeAtomically(path: string, write: (partial: string) => Promise<void>): Promise<void> {
  try {
    await replaceOutput(path, write);
  } catch (cause) {
    throw new WeightsWriteError(path, (cause as Error).message, { cause });
  }
}
