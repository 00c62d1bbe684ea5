import {
  type CheckpointDraft,
  type CheckpointReference,
  type CheckpointState,
  CheckpointWriteError,
  draftCheckpoint,
  fileOrder,
  numElements,
  PIECE_VALUES,
  scanCheckpoint,
  type TensorSources,
  writeSafetensors,
} from '@circlet/checkpoint';
import type { Group } from '@circlet/collective';
import { replaceFile } from '@circlet/common';
import { broadcastJson } from '../replica/broadcast-json.ts';
import { LOSS_SCALING } from '../step/loss-scaling.ts';
import type { HeldState, HeldTensor, StateTensor, Trainer } from '../trainer.ts';
import { rowsOfAllRanks, takeOwn, wholeShape } from './sharded-rows.ts';
import { modelTensors } from './trainer-state.ts';
import { averageName } from './variables.ts';

type Tensors = ReadonlyMap<string, StateTensor>;

/** A checkpoint that is being written while training goes on. */
export interface CheckpointWriting {
  /**
   * Resolves when it is whole, read back and has its name; null on ranks that do not write.
   * @throws CheckpointWriteError (`CIRCLET_CHECKPOINT_WRITE`); earlier checkpoints are as they were
   */
  readonly written: Promise<CheckpointReference | null>;
}

/**
 * Begins to save where all ranks stand. Rank 0 writes, so that hosts need not share a disk; a checkpoint does not tell how many
 * ranks there were, nor whether the head was sharded, and goes on with any. Every rank must call it at the same step, between two
 * applies, and rank 0 only when the one before is written.
 *
 * Variables are held as they are, and rank 0 reads and writes them while later steps are trained. A sharded head comes to rank 0 row
 * by row before this resolves.
 *
 * @param about what else a checkpoint holds; its step is the trainer's
 * @param recorded awaited on every rank when rank 0 has its draft's folder and nothing in it: from then on, whoever takes the
 *   folder over because rank 0 was taken for lost ends its draft too (`becomeWriter`). Default: nothing is waited for
 * @throws CollectiveError where a rank is lost before its rows have come; nothing is left of the checkpoint then
 */
export async function beginCheckpoint(
  trainer: Trainer,
  group: Group | null,
  directory: string,
  about: Omit<CheckpointState, 'step'>,
  recorded: () => Promise<void> = () => Promise.resolve(),
): Promise<CheckpointWriting> {
  const drafted = isWriter(group) ? await draftOf(directory, trainer.step) : null;
  try {
    await recorded();
    const held = trainer.hold();
    await gatherRows(held, group, drafted).catch((error: unknown) => {
      held[Symbol.dispose]();
      throw error;
    });
    if (drafted === null) {
      held[Symbol.dispose]();
      return { written: Promise.resolve(null) };
    }
    const written = writeHeld(held, about, drafted);
    written.catch(() => undefined); // Whoever waits for it hears of it; nobody has to.
    return { written };
  } catch (error) {
    await drafted?.discard();
    throw error;
  }
}

/** The same, until it is written. @throws CheckpointWriteError on rank 0 */
export async function saveCheckpoint(
  trainer: Trainer,
  group: Group | null,
  directory: string,
  about: Omit<CheckpointState, 'step'>,
): Promise<void> {
  const { written } = await beginCheckpoint(trainer, group, directory, about);
  await written;
}

/** The draft of a checkpoint, if one could be made. A disk that is full must not keep the others waiting: what they send goes nowhere. */
interface Drafted {
  unlessFailed(write: (draft: CheckpointDraft) => Promise<void>): Promise<void>;
  /** @throws CheckpointWriteError, the first there was */
  whole(): Promise<CheckpointDraft>;
  discard(): Promise<void>;
}

/** Resolves when there is one, or cannot be. */
async function draftOf(directory: string, step: number): Promise<Drafted> {
  let draft = draftCheckpoint(directory, step);
  await draft.catch(() => undefined);
  return {
    async unlessFailed(write) {
      draft = draft.then(async (one) => {
        await write(one);
        return one;
      });
      await draft.catch(() => undefined);
    },
    whole: () => draft,
    discard: () => draft.then((one) => one.discard()).catch(() => undefined),
  };
}

/** Brings what is spread over ranks to rank 0, tensor by tensor, where it is staged. */
async function gatherRows(held: HeldState, group: Group | null, drafted: Drafted | null): Promise<void> {
  const spread = fileOrder(held.tensors.keys()).filter((name) => held.tensors.get(name)?.part !== undefined);
  if (group === null || group.size === 1) return;
  for (const name of spread) {
    for await (const piece of rowsOf(held.tensors.get(name) as HeldTensor, group)) {
      await drafted?.unlessFailed((draft) => draft.stage(name, piece));
    }
  }
}

async function writeHeld(
  held: HeldState,
  about: Omit<CheckpointState, 'step'>,
  drafted: Drafted,
): Promise<CheckpointReference> {
  using _held = held;
  const draft = await drafted.whole();
  const sources: TensorSources = new Map(
    [...held.tensors].map(([name, tensor]) => [
      name,
      { shape: wholeShape(tensor), values: draft.staged(name) ?? rowsOf(tensor, null) },
    ]),
  );
  const model = modelTensors({ tensors: sources });
  const optimizer = new Map([...sources].filter(([name]) => !model.has(name)));
  return await draft.complete({ step: held.step, ...about, model, optimizer });
}

/**
 * Writes the weights that are scored as a model file: where the recipe keeps a moving average, that. Every rank must call it.
 * @throws CheckpointWriteError (`CIRCLET_CHECKPOINT_WRITE`) on rank 0; nothing is left of the file then, and all ranks can try again
 */
export async function saveModel(trainer: Trainer, group: Group | null, path: string): Promise<void> {
  using held = trainer.hold();
  const { step, tensors } = held;
  const scored = [...modelTensors(held)].map(
    ([name, tensor]) => [name, tensors.get(averageName(name)) ?? tensor] as const,
  );
  if (!isWriter(group)) {
    await passOver(new Map(scored), (_name, tensor) => rowsOf(tensor, group));
    return;
  }
  const model: TensorSources = new Map(
    scored.map(([name, tensor]) => [name, { shape: wholeShape(tensor), values: continued(rowsOf(tensor, group)) }]),
  );
  try {
    await replaceFile(path, (partial) => writeSafetensors(partial, model, { format: 'circlet', step: String(step) }));
  } catch (cause) {
    // The others send their rows, whether somebody writes them or not.
    await passOver(new Map(scored), (name) => model.get(name)?.values as AsyncIterable<Float32Array>);
    throw new CheckpointWriteError(path, cause);
  }
}

/**
 * Puts all ranks where a checkpoint was written. Rank 0 reads and the others receive, so that all have the same bits; of a sharded
 * head each keeps its own rows. Every rank must call it. Nothing is changed on a rank before the whole checkpoint is with it.
 *
 * @param path the checkpoint's folder
 * @param onShare told after each piece how much has come, 0 to 1
 * @returns what the checkpoint holds beside tensors, on every rank
 * @throws CheckpointMissingError, CheckpointDamagedError, CheckpointArchitectureError, CheckpointVersionError on rank 0; the others
 *   then wait until the group ends
 */
export async function restoreCheckpoint(
  trainer: Trainer,
  group: Group | null,
  path: string,
  onShare: (share: number) => void = () => undefined,
): Promise<CheckpointState> {
  // Its arrays take what is read.
  const { tensors } = await trainer.snapshot();
  const take = pieceTaker(tensors, onShare);
  const state = isWriter(group)
    ? await readAndSend(tensors, group, path, take)
    : await receive(tensors, group as Group, take);
  // By itself, because the checkpoint may have none: it may be of another precision.
  const scaling = tensors.get(LOSS_SCALING);
  if (scaling !== undefined) await group?.broadcast(scaling.values, 0, { name: 'restore' });
  await trainer.restore({ step: state.step, tensors });
  return state;
}

function isWriter(group: Group | null): boolean {
  return group === null || group.rank === 0;
}

/** All rows, from all ranks where they are spread; read when their turn has come. */
async function* rowsOf({ shape, part, read }: HeldTensor, group: Group | null): AsyncGenerator<Float32Array> {
  yield* rowsOfAllRanks({ shape, values: await read(), ...(part === undefined ? {} : { part }) }, group);
}

/** What a rank that does not write, or cannot, does with what is spread over ranks: in the order of the file, to the end. */
async function passOver(
  tensors: ReadonlyMap<string, HeldTensor>,
  rows: (name: string, tensor: HeldTensor) => AsyncIterable<Float32Array>,
): Promise<void> {
  for (const name of fileOrder(tensors.keys())) {
    const tensor = tensors.get(name) as HeldTensor;
    if (tensor.part === undefined) continue;
    for await (const _piece of rows(name, tensor));
  }
}

/** A generator ends with the first loop over it; this goes on in the next one. */
function continued<T>(generator: AsyncGenerator<T>): AsyncIterable<T> {
  return { [Symbol.asyncIterator]: () => ({ next: () => generator.next() }) };
}

/** Takes what is this rank's of a piece of a whole tensor, which begins at that index. */
type TakePiece = (name: string, piece: Float32Array, begin: number) => void;

function pieceTaker(tensors: Tensors, onShare: (share: number) => void): TakePiece {
  let total = 0;
  for (const [name, tensor] of tensors) if (name !== LOSS_SCALING) total += numElements(wholeShape(tensor));
  let done = 0;
  return (name, piece, begin) => {
    takeOwn(tensors.get(name) as StateTensor, piece, begin);
    onShare((done += piece.length) / total);
  };
}

async function readAndSend(
  tensors: Tensors,
  group: Group | null,
  path: string,
  take: TakePiece,
): Promise<CheckpointState> {
  const { model, optimizer } = expectedTensors(tensors);
  const state = await scanCheckpoint(path, { model, optimizer }, async ({ name, pieces }) => {
    let begin = 0;
    for await (const piece of pieces) {
      if (name === LOSS_SCALING) {
        tensors.get(name)?.values.set(piece);
        continue;
      }
      await group?.broadcast(piece, 0, { name: 'restore' });
      take(name, piece, begin);
      begin += piece.length;
    }
  });
  if (group !== null) await broadcastJson(group, 0, state, 'restore');
  return state;
}

async function receive(tensors: Tensors, group: Group, take: TakePiece): Promise<CheckpointState> {
  const { model, optimizer } = expectedTensors(tensors);
  for (const { name, shape } of [...model, ...optimizer]) {
    if (name === LOSS_SCALING) continue;
    const length = numElements(shape);
    for (let begin = 0; begin < length; begin += PIECE_VALUES) {
      const piece = new Float32Array(Math.min(PIECE_VALUES, length - begin));
      await group.broadcast(piece, 0, { name: 'restore' });
      take(name, piece, begin);
    }
  }
  return await broadcastJson<CheckpointState>(group, 0, null, 'restore');
}

/** In the order in which a checkpoint has them. */
function expectedTensors(tensors: Tensors) {
  const isModel = modelTensors({ tensors });
  const all = fileOrder(tensors.keys()).map((name) => ({ name, shape: wholeShape(tensors.get(name) as StateTensor) }));
  return {
    model: all.filter(({ name }) => isModel.has(name)),
    optimizer: [
      ...all.filter(({ name }) => !isModel.has(name) && name !== LOSS_SCALING),
      { name: LOSS_SCALING, shape: [2], isOptional: true },
    ],
  };
}
