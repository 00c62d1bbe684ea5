import {
  type CheckpointDraft,
  type CheckpointReference,
  type CheckpointState,
  CheckpointWriteError,
  draftCheckpoint,
  fileOrder,
  type TensorSources,
  writeSafetensors,
} from '@circlet/checkpoint';
import type { Group } from '@circlet/collective';
import { replaceFile } from '@circlet/common';
import type { HeldState, HeldTensor, Trainer } from '../trainer.ts';
import { rowsOfAllRanks, fullShape } from './sharded-rows.ts';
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

/**
 * Starts to save a checkpoint in the background. Every rank must call it at the same step, between two optimizer steps,
 * and rank 0 only after its previous checkpoint is written.
 *
 * Only rank 0 writes, so the hosts need no shared disk. `trainer.hold()` takes a snapshot of the variables, which is
 * written into a temporary folder, the draft, while training continues. In a sharded head, each rank has only some rows
 * (its `part`) of the class weights. They are gathered on rank 0 before this function resolves, so the checkpoint can
 * be resumed with any world size, sharded or not.
 *
 * @param metadata - The checkpoint's contents other than the tensors and the step.
 * @param afterDraftCreated - Every rank awaits it once rank 0 has created the empty draft folder. If rank 0 later seems
 * lost, the worker that replaces it as the writer finds this folder and removes it.
 * @throws CollectiveError if a rank is lost before its rows have arrived. The draft is then removed.
 */
export async function beginCheckpoint(
  trainer: Trainer,
  group: Group | null,
  directory: string,
  metadata: Omit<CheckpointState, 'step'>,
  afterDraftCreated: () => Promise<void> = () => Promise.resolve(),
): Promise<CheckpointWriting> {
  const writer = isWriter(group) ? await startDraft(directory, trainer.step) : null;
  try {
    await afterDraftCreated();
    const held = trainer.hold();
    await stageShardedRows(held, group, writer).catch((error: unknown) => {
      held[Symbol.dispose]();
      throw error;
    });
    if (writer === null) {
      held[Symbol.dispose]();
      return { written: Promise.resolve(null) };
    }
    const written = writeHeld(held, metadata, writer);
    // The caller need not await the write, so its failure must not be an unhandled rejection.
    written.catch(() => undefined);
    return { written };
  } catch (error) {
    await writer?.discard();
    throw error;
  }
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

/** Writes a draft and postpones any error: with a full disk rank 0 must keep receiving, or the others would hang. */
interface DraftWriter {
  /** Runs `write` unless an earlier write has failed. It never throws. */
  unlessFailed(write: (draft: CheckpointDraft) => Promise<void>): Promise<void>;
  /** @throws CheckpointWriteError, the first one that occurred */
  result(): Promise<CheckpointDraft>;
  discard(): Promise<void>;
}

/** Resolves when the draft's folder is created, or when that has failed. */
async function startDraft(directory: string, step: number): Promise<DraftWriter> {
  // Writes are chained onto this promise. Once it rejects, later writes are skipped and `result` has the error.
  let draft = draftCheckpoint(directory, step);
  await draft.catch(() => undefined);
  return {
    async unlessFailed(write) {
      draft = draft.then(async (current) => {
        await write(current);
        return current;
      });
      await draft.catch(() => undefined);
    },
    result: () => draft,
    discard: () => draft.then((current) => current.discard()).catch(() => undefined),
  };
}

/** Gathers the sharded tensors on rank 0, which stages them on disk one by one. */
async function stageShardedRows(held: HeldState, group: Group | null, writer: DraftWriter | null): Promise<void> {
  const sharded = fileOrder(held.tensors.keys()).filter((name) => held.tensors.get(name)?.part !== undefined);
  if (group === null || group.size === 1) return;
  for (const name of sharded) {
    for await (const piece of rowsOf(held.tensors.get(name) as HeldTensor, group, /* reusesMemory */ true)) {
      await writer?.unlessFailed((draft) => draft.stage(name, piece));
    }
  }
}

async function writeHeld(
  held: HeldState,
  metadata: Omit<CheckpointState, 'step'>,
  writer: DraftWriter,
): Promise<CheckpointReference> {
  using _held = held;
  const draft = await writer.result();
  const sources: TensorSources = new Map(
    [...held.tensors].map(([name, tensor]) => [
      name,
      { shape: fullShape(tensor), values: draft.staged(name) ?? rowsOf(tensor, /* group */ null) },
    ]),
  );
  const model = modelTensors({ tensors: sources });
  const optimizer = new Map([...sources].filter(([name]) => !model.has(name)));
  return await draft.complete({ step: held.step, ...metadata, model, optimizer });
}

/**
 * Writes the weights that evaluation uses, the EMA's if the recipe keeps one, as a model file. Every rank must call it.
 *
 * @throws CheckpointWriteError (`CIRCLET_CHECKPOINT_WRITE`) on rank 0. No partial file is left, so all can try again.
 */
export async function saveModel(trainer: Trainer, group: Group | null, path: string): Promise<void> {
  using held = trainer.hold();
  const { step, tensors } = held;
  const evaluated = [...modelTensors(held)].map(
    ([name, tensor]) => [name, tensors.get(averageName(name)) ?? tensor] as const,
  );
  // The other ranks only send their rows of the sharded tensors to rank 0.
  if (!isWriter(group)) {
    await gatherAndDropShardedRows(new Map(evaluated), (_name, tensor) => rowsOf(tensor, group));
    return;
  }
  const model: TensorSources = new Map(
    evaluated.map(([name, tensor]) => [
      name,
      { shape: fullShape(tensor), values: keepOpenAcrossLoops(rowsOf(tensor, group)) },
    ]),
  );
  try {
    await replaceFile(path, (partial) => writeSafetensors(partial, model, { format: 'circlet', step: String(step) }));
  } catch (cause) {
    // The other ranks send their rows even though the write has failed.
    await gatherAndDropShardedRows(
      new Map(evaluated),
      (name) => model.get(name)?.values as AsyncIterable<Float32Array>,
    );
    throw new CheckpointWriteError(path, cause);
  }
}

function isWriter(group: Group | null): boolean {
  return group === null || group.rank === 0;
}

/** Yields a tensor's rows, from all ranks if it is sharded. The first iteration reads it from the device. */
async function* rowsOf(
  { shape, part, read }: HeldTensor,
  group: Group | null,
  reusesMemory: boolean = false,
): AsyncGenerator<Float32Array> {
  yield* rowsOfAllRanks(
    { shape, values: await read(), ...(part === undefined ? {} : { part }) },
    group,
    undefined,
    reusesMemory,
  );
}

/** Takes part in gathering all sharded tensors, in the file's order, and drops the rows. Iterating transfers them. */
async function gatherAndDropShardedRows(
  tensors: ReadonlyMap<string, HeldTensor>,
  rows: (name: string, tensor: HeldTensor) => AsyncIterable<Float32Array>,
): Promise<void> {
  for (const name of fileOrder(tensors.keys())) {
    const tensor = tensors.get(name) as HeldTensor;
    if (tensor.part === undefined) continue;
    for await (const _piece of rows(name, tensor));
  }
}

/** Leaving a `for await` loop ends a generator. This wrapper lets a second loop continue where the first stopped. */
function keepOpenAcrossLoops<T>(generator: AsyncGenerator<T>): AsyncIterable<T> {
  return { [Symbol.asyncIterator]: () => ({ next: () => generator.next() }) };
}
