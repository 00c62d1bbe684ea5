import { createHash } from 'node:crypto';
import { bytePieces } from '@circlet/checkpoint/internal';
import type { Group } from '@circlet/collective';
import type { DeviceTensor, Variable } from '@circlet/tensorflow';
import { ReplicasDifferError, TrainingStateError } from '../errors.ts';
import { LOSS_PREFIX } from '../objective/loss-state.ts';
import type { HeadPlan } from '../plan/head-plan.ts';
import { HEAD } from '../plan/model.ts';
import { readAndDispose } from '../step/host-arrays.ts';
import type { HeldState, HeldTensor, RowRange, StateTensor, Trainer, TrainerState } from '../trainer.ts';
import { snapshotAll, writeAll } from './flat-variables.ts';

type Tensors = TrainerState['tensors'];

/** Tensors with these prefixes are training state, and are not part of the model. */
const TRAINING_STATE_PREFIXES = ['optimizer/', 'average/', 'memory/', LOSS_PREFIX];

/** Returns the tensors of a model file: the weights and running statistics, without the optimizer's, the EMA's and the losses' state. */
export function modelTensors<T>({ tensors }: { readonly tensors: ReadonlyMap<string, T> }): Map<string, T> {
  return new Map([...tensors].filter(([name]) => !TRAINING_STATE_PREFIXES.some((prefix) => name.startsWith(prefix))));
}

/** Takes copy-on-write snapshots of variables, which stay on the device until they are read. */
export function holdVariables(variables: readonly Variable[], head: HeadPlan | null, step: number): HeldState {
  // If the class weights are sharded over the ranks, `part` says which rows this rank holds.
  const part: RowRange | undefined = head?.sharded
    ? { firstRow: head.firstRow, totalRows: head.totalRows, rowsPerClass: head.weightsPerClass }
    : undefined;
  const snapshots = snapshotAll(variables);
  const tensors = new Map(
    variables.map((variable, index) => {
      const { name, spec } = variable;
      const value = snapshots[index] as DeviceTensor;
      const held: HeldTensor = {
        shape: spec.shape,
        ...(part !== undefined && isOfHead(name) ? { part } : {}),
        read: () => readAndDispose(value),
        [Symbol.dispose]: () => value[Symbol.dispose](),
      };
      return [name, held] as const;
    }),
  );
  return { step, tensors, [Symbol.dispose]: () => tensors.forEach((tensor) => tensor[Symbol.dispose]()) };
}

/** Copies the snapshots that `holdVariables` took from the device to the host. */
export async function readHeld({ step, tensors: held }: HeldState): Promise<TrainerState> {
  const tensors = new Map<string, StateTensor>();
  for (const [name, { shape, part, read }] of held) {
    tensors.set(name, { shape, values: await read(), ...(part === undefined ? {} : { part }) });
  }
  return { step, tensors };
}

/** Returns whether a tensor is the class weights, one of their optimizer slots or their EMA. */
export function isOfHead(name: string): boolean {
  return name === HEAD || name.endsWith(`/${HEAD}`);
}

/** @throws TrainingStateError before anything is written, if a tensor is missing or has another shape */
export function writeVariables(variables: readonly Variable[], tensors: Tensors): void {
  const wrong = variables.flatMap(({ name, spec: { shape } }) => {
    const found = tensors.get(name)?.shape;
    if (found?.join() === shape.join()) return [];
    return [`${name} [${shape.join(', ')}], got ${found === undefined ? 'none' : `[${found.join(', ')}]`}`];
  });
  if (wrong.length > 0) throw new TrainingStateError(wrong);
  writeAll(variables.map((variable) => [variable, (tensors.get(variable.name) as StateTensor).values]));
}

/** Returns the SHA-256 of the step number and of every tensor's name and bits. */
export function stateHash({ step, tensors }: TrainerState): string {
  const hash = createHash('sha256').update(String(step));
  for (const [name, { values }] of [...tensors].sort(([a], [b]) => (a < b ? -1 : 1))) {
    hash.update(name);
    for (const bytes of bytePieces(values)) hash.update(bytes);
  }
  return hash.digest('hex');
}

/**
 * Checks by their hashes that the replicas of all ranks have the same bits.
 * @throws ReplicasDifferError (`CIRCLET_TRAINING_REPLICAS_DIFFER`) on every rank, naming those that differ from rank 0
 */
export async function mustHaveEqualReplicas(trainer: Trainer, group: Group): Promise<void> {
  const local = Buffer.from(await trainer.weightsHash(), 'hex');
  const counts = Array.from({ length: group.size }, () => local.length);
  const all = Buffer.from(
    await group.allGather(new Uint8Array(local), counts, { name: 'replica hashes', lane: 'urgent' }),
  );
  const hashes = counts.map((length, rank) => all.subarray(rank * length, (rank + 1) * length).toString('hex'));
  const differing = hashes.flatMap((hash, rank) => (hash === hashes[0] ? [] : [rank]));
  if (differing.length > 0) throw new ReplicasDifferError(trainer.step, differing);
}
