import {
  type CheckpointReference,
  type CheckpointState,
  CheckpointWriteError,
  draftCheckpoint,
  type TensorSource,
  type TensorSources,
  writeSafetensors,
} from '@circlet/checkpoint';
import type { DraftOptions } from '@circlet/checkpoint/internal';
import type { Group } from '@circlet/collective';
import { replaceFile } from '@circlet/common';
import { HEAD } from '../plan/model.ts';
import type { HeldState, HeldTensor, Trainer } from '../trainer.ts';
import { Gathering, type GatherOptions } from './gather-rows.ts';
import { modelTensors } from './trainer-state.ts';
import { averageName } from './variables.ts';

/** A checkpoint that is being written while training goes on. */
export interface CheckpointWriting {
  /**
   * Resolves when the checkpoint is complete, verified and renamed. It resolves to null on ranks that do not write.
   *
   * @throws CheckpointWriteError (`CIRCLET_CHECKPOINT_WRITE`), which leaves earlier checkpoints intact
   */
  readonly written: Promise<CheckpointReference | null>;
}

interface BackgroundOptions extends Omit<GatherOptions, 'names'>, DraftOptions {
  /**
   * Every rank awaits it once rank 0 has created the empty draft folder. If rank 0 later seems lost, the worker that
   * replaces it as the writer finds this folder and removes it.
   */
  readonly afterDraftCreated?: (() => Promise<void>) | undefined;
  /** Cancels the verification. */
  readonly signal?: AbortSignal | undefined;
}

/**
 * Starts to save a checkpoint in the background. Every rank must call it at the same step, between two optimizer steps,
 * and rank 0 only after its previous checkpoint is written.
 *
 * Only rank 0 writes, so the hosts need no shared disk. It writes a snapshot of the variables into a temporary folder,
 * the draft, while training continues. Each rank keeps a copy of its rows of a sharded head until the writer has fetched
 * them, so the checkpoint can be resumed with any world size, sharded or not. The group must stay open until `rows` has
 * ended. If it fails before and no other continues, the draft is removed and `written` rejects with the CollectiveError.
 *
 * @param metadata - The checkpoint's contents other than the tensors and the step.
 */
export async function startCheckpoint(
  trainer: Trainer,
  group: Group | null,
  directory: string,
  metadata: Omit<CheckpointState, 'step'>,
  { afterDraftCreated, readsBackLater, signal, ...gathering }: BackgroundOptions = {},
): Promise<CheckpointWriting & { readonly rows: Gathering | null }> {
  // A draft that cannot be created fails only `written`, because the other ranks must not be left waiting.
  const drafting = isWriter(group) ? draftCheckpoint(directory, trainer.step, { readsBackLater }) : null;
  const draft = await drafting?.catch(() => null);
  let rows: Gathering | null = null;
  try {
    await afterDraftCreated?.();
    if (trainer.head) rows = await Gathering.start(trainer.head, group, `checkpoint ${trainer.step}`, gathering);
  } catch (error) {
    await draft?.discard();
    throw error;
  }
  if (drafting === null) return { written: Promise.resolve(null), rows };
  const write = async (): Promise<CheckpointReference> => {
    using held = trainer.hold('replicated');
    const sources = sourcesOf(held, rows);
    const model = modelTensors({ tensors: sources });
    const optimizer = new Map([...sources].filter(([name]) => !model.has(name)));
    return await (await drafting).complete({ step: held.step, ...metadata, model, optimizer }, signal);
  };
  const written = withRows(rows, write());
  // The caller need not await the write, so its failure must not be an unhandled rejection.
  written.catch(() => undefined);
  return { written, rows };
}

/**
 * Starts to save a checkpoint in the background. Every rank must call it at the same step, between two optimizer steps,
 * and rank 0 only after its previous checkpoint is written. It resolves when rank 0 has all rows of a sharded head, so
 * the group may then be closed.
 *
 * @param metadata - The checkpoint's contents other than the tensors and the step.
 * @param afterDraftCreated - Every rank awaits it once rank 0 has created the empty draft folder.
 * @throws CollectiveError if a rank is lost before its rows have arrived. The draft is then removed.
 */
export async function beginCheckpoint(
  trainer: Trainer,
  group: Group | null,
  directory: string,
  metadata: Omit<CheckpointState, 'step'>,
  afterDraftCreated?: () => Promise<void>,
): Promise<CheckpointWriting> {
  const { written, rows } = await startCheckpoint(trainer, group, directory, metadata, { afterDraftCreated });
  await rows?.ended;
  if (rows?.failure != null) await written;
  return { written };
}

/**
 * Saves a checkpoint like {@link beginCheckpoint}, and waits until it is written.
 *
 * @throws CheckpointWriteError on rank 0
 */
export async function saveCheckpoint(
  trainer: Trainer,
  group: Group | null,
  directory: string,
  metadata: Omit<CheckpointState, 'step'>,
): Promise<void> {
  const { written } = await beginCheckpoint(trainer, group, directory, metadata);
  await written;
}

/**
 * Writes the weights that evaluation uses, the EMA's if the recipe keeps one, as a model file. Every rank must call it.
 *
 * @param onProgress - Rank 0 calls it whenever rows of a sharded head have arrived.
 * @throws CheckpointWriteError (`CIRCLET_CHECKPOINT_WRITE`) on rank 0. No partial file is left, so all can try again.
 */
export async function saveModel(
  trainer: Trainer,
  group: Group | null,
  path: string,
  onProgress?: () => void,
): Promise<void> {
  const evaluatedHead = trainer.head?.names.includes(averageName(HEAD)) === true ? averageName(HEAD) : HEAD;
  const rows = trainer.head
    ? await Gathering.start(trainer.head, group, 'model', { names: [evaluatedHead], onProgress })
    : null;
  // The other ranks wait in a collective op, so that a slow write is not taken for their hang.
  const untilWritten = async (): Promise<void> => trainer.head && (await group?.barrier({ name: 'model written' }));
  if (!isWriter(group)) return await untilWritten().finally(() => rows?.end());
  using held = trainer.hold('replicated');
  const sources = sourcesOf(held, rows);
  const names = new Set([...modelTensors(held).keys(), ...(trainer.head === undefined ? [] : [HEAD])]);
  const model = new Map(
    [...names].map((name) => [name, (sources.get(averageName(name)) ?? sources.get(name)) as TensorSource]),
  );
  const metadata = { format: 'circlet', step: String(held.step) };
  const writing = replaceFile(path, (partial) => writeSafetensors(partial, model, metadata)).catch((cause: unknown) => {
    throw new CheckpointWriteError(path, cause);
  });
  await withRows(rows, writing).finally(untilWritten);
}

function isWriter(group: Group | null): boolean {
  return group === null || group.rank === 0;
}

/** Returns all tensors. Each is read from its device or from the other ranks when the writer reaches it. */
function sourcesOf(held: HeldState, rows: Gathering | null): TensorSources {
  async function* valuesOf({ read }: HeldTensor): AsyncGenerator<Float32Array> {
    yield await read();
  }
  const replicated = [...held.tensors].map(
    ([name, tensor]) => [name, { shape: tensor.shape, values: valuesOf(tensor) }] as const,
  );
  return new Map([...replicated, ...(rows?.tensors ?? [])]);
}

/** Ends the gathering after a write. Rows that did not arrive are reported as such, and not as a fault of the disk. */
async function withRows<T>(rows: Gathering | null, writing: Promise<T>): Promise<T> {
  try {
    return await writing;
  } catch (error) {
    throw rows?.failure ?? error;
  } finally {
    await rows?.end();
  }
}
