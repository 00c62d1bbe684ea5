import type { Network } from '@circlet/backbone';
import { type NamedTensor, type TensorMap, writeSafetensors } from '@circlet/checkpoint';
import { replaceFile } from '@circlet/common';
import { WeightsWriteError } from './errors.ts';
import { flattenedChannels, toTorch, withInputsReversed } from './layout.ts';
import { nameMapOf, type WeightNames } from './name-maps.ts';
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
  const written =
    names !== 'circlet' && isVit(network) ? joinVitTensors(network, new Map(renamed), names) : new Map(renamed);
  const metadata = { ...(names === 'circlet' ? { format: 'circlet', step: '0' } : { format: 'pt' }), ...extraMetadata };
  await writeAtomically(path, async (partial) => void (await writeSafetensors(partial, written, metadata)));
}

/** Writes a temporary file and renames it to `path`. @throws WeightsWriteError */
export async function writeAtomically(path: string, write: (partial: string) => Promise<void>): Promise<void> {
  try {
    await replaceFile(path, write);
  } catch (cause) {
    throw new WeightsWriteError(path, (cause as Error).message, { cause });
  }
}
