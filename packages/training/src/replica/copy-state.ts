import { createHash } from 'node:crypto';
import { PIECE_VALUES } from '@circlet/checkpoint';
import type { Group } from '@circlet/collective';
import { StateCopyError } from '../errors.ts';
import type { Trainer } from '../trainer.ts';

/**
 * Copies one rank's state to other ranks over the network: the step number, weights, running statistics, optimizer
 * state and EMA. Every rank must call it, because a broadcast passes through all of them. A sharded head is not copied.
 *
 * The state travels in pieces of 2²⁰ values. A receiver changes nothing until it has all pieces, and their SHA-256
 * equals the source's.
 *
 * @param receivers - Default: all other ranks.
 * @param onProgress - Receives the fraction that has been sent, after each piece.
 * @throws StateCopyError (`CIRCLET_TRAINING_STATE_COPY`) on a receiver whose copy is corrupt
 */
export async function copyState(
  trainer: Trainer,
  group: Group,
  source: number,
  receivers: readonly number[] = Array.from({ length: group.size }, (_, rank) => rank),
  onProgress: (fraction: number) => void = () => undefined,
): Promise<void> {
  if (group.size === 1) return;
  const isSource = group.rank === source;
  const isReceiver = !isSource && receivers.includes(group.rank);
  // A receiver overwrites the snapshot's arrays. A rank that only forwards the pieces needs their lengths.
  const { step, tensors } = await trainer.snapshot('replicated');
  const digest = createHash('sha256');
  const broadcastPiece = async (piece: Uint8Array | Float32Array): Promise<void> => {
    await group.broadcast(piece, source, { name: 'state' });
    if (isSource || isReceiver) digest.update(new Uint8Array(piece.buffer, piece.byteOffset, piece.byteLength));
  };
  const steps = Float64Array.of(step);
  await broadcastPiece(new Uint8Array(steps.buffer));
  const replicated = [...tensors.values()];
  const total = replicated.reduce((sum, { values }) => sum + values.length, 0);
  let done = 0;
  for (const { values } of replicated) {
    for (let begin = 0; begin < values.length; begin += PIECE_VALUES) {
      const piece = values.subarray(begin, begin + PIECE_VALUES);
      await broadcastPiece(piece);
      done += piece.length;
      onProgress(done / total);
    }
  }
  const localDigest = digest.digest();
  const sourceDigest = new Uint8Array(localDigest);
  await group.broadcast(sourceDigest, source, { name: 'state checksum' });
  if (!isReceiver) return;
  if (!localDigest.equals(sourceDigest)) {
    const sent = Buffer.from(sourceDigest).toString('hex');
    throw new StateCopyError(group.rank, source, localDigest.toString('hex'), sent);
  }
  await trainer.restore({ step: steps[0] as number, tensors });
}
