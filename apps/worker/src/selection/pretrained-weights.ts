// With `validation.keepPretrained`, the initial weights compete for the run's model when training ends. By then their
// file may be overwritten, deleted or on another host. So every checkpoint has the hash of their tensors, and the run's
// folder has a copy of them. Only rank 0 calls these functions.
import { dirname } from 'node:path';
import { type TensorMap, writeSafetensors } from '@circlet/checkpoint';
import { locateModel, PRETRAINED_FILE } from '@circlet/checkpoint/internal';
import { messageOf, replaceFile } from '@circlet/common';
import { mkdir } from '@circlet/common/internal/files';
import { readInitialWeights, weightsHash } from '@circlet/inference/internal';
import type { EvaluationContext } from '../loop/evaluation.ts';
import type { Progress } from '../loop/progress.ts';

type Context = Pick<EvaluationContext, 'recipe' | 'runFolder' | 'log' | 'signal'>;
type Pretrained = Progress['pretrained'];

/** Identifies the initial weights, and copies them into the run's folder if they compete. A failed copy only warns. */
export async function recordPretrained(context: Context, source: string, tensors: TensorMap): Promise<Pretrained> {
  const { recipe, runFolder, log, signal } = context;
  const write = async (path: string): Promise<void> => {
    await mkdir(dirname(path), { recursive: true });
    await replaceFile(path, (partial) => writeSafetensors(partial, tensors, { format: 'circlet', step: '0' }));
  };
  if (recipe.validation.keepPretrained === true) {
    await runFolder.saveFile(PRETRAINED_FILE, write, signal).catch((error: unknown) => {
      signal.throwIfAborted();
      log('warn', `Keep ${source} until the run has ended, because it could not be copied: ${messageOf(error)}`);
    });
  }
  return { source, sha256: weightsHash(tensors) };
}

/**
 * Gives a resumed run its copy of the pretrained weights, and returns their identity. A failure only warns.
 * @param savedSource - The `initialWeights` of the checkpoint's recipe.
 */
export async function resumedPretrained(
  context: Context,
  saved: Pretrained,
  savedSource: string | null,
): Promise<Pretrained> {
  const { recipe, log, signal } = context;
  const source = recipe.model.initialWeights;
  if (source === null || recipe.validation.keepPretrained !== true) return saved;
  try {
    // The checkpoints of earlier releases have no hash, but their run may have a copy.
    const isSameSource = (saved?.source ?? savedSource) === source;
    const sha256 = isSameSource ? saved?.sha256 : undefined;
    const copy = isSameSource ? await readCopy(context, sha256) : null;
    if (copy !== null) return { source, sha256: sha256 ?? weightsHash(copy) };
    // Those releases also started from a checkpoint's raw weights.
    const files = locateModel(source);
    const isRaw = isSameSource && saved === null && files.checkpoint !== null;
    return await recordPretrained(context, source, await readSource(context, isRaw ? files.path : source, sha256));
  } catch (error) {
    signal.throwIfAborted();
    log('warn', `The pretrained model can compete with the trained one only if this is mended: ${messageOf(error)}`);
    return saved;
  }
}

/** Reads the pretrained weights from the run's copy, or else from where the recipe names them. @throws Error */
export async function readPretrained(context: Context, recorded: Pretrained): Promise<TensorMap> {
  const source = context.recipe.model.initialWeights ?? '';
  if (recorded?.source !== source) return await readSource(context, source, undefined);
  return (await readCopy(context, recorded.sha256)) ?? (await readSource(context, source, recorded.sha256));
}

/** Returns null if the run has no readable copy with this hash. */
async function readCopy({ recipe, runFolder, signal }: Context, sha256: string | undefined): Promise<TensorMap | null> {
  try {
    await using copy = await runFolder.openPretrained(signal);
    const { tensors } = await readInitialWeights(copy.path, recipe, () => undefined);
    return sha256 === undefined || weightsHash(tensors) === sha256 ? tensors : null;
  } catch {
    signal.throwIfAborted();
    return null;
  }
}

async function readSource({ recipe }: Context, source: string, sha256: string | undefined): Promise<TensorMap> {
  const { tensors } = await readInitialWeights(source, recipe, () => undefined);
  if (sha256 === undefined || weightsHash(tensors) === sha256) return tensors;
  throw new Error(
    `${source} no longer holds the weights that the run started from, and the run has no intact copy of them. Restore them there, or resume with --set=model.initialWeights=PATH.`,
  );
}
