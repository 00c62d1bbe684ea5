import { PIECE_VALUES } from '@circlet/checkpoint';
import type { Group } from '@circlet/collective';
import { classRange } from '@circlet/loss';
import type { StateTensor } from '../trainer.ts';

/** Returns a tensor's full shape. If it is split by class over the ranks (Partial FC), `part` has this rank's rows. */
export function fullShape({ shape, part }: Pick<StateTensor, 'shape' | 'part'>): readonly number[] {
  return part === undefined ? shape : [part.totalRows, ...shape.slice(1)];
}

/**
 * Yields all rows of a sharded tensor to rank 0, in order and in pieces. Every rank must iterate to the end, because each
 * sends its own rows meanwhile, but the others get no pieces. A rank never holds more than its own rows and one piece.
 *
 * @param group - Null means that this rank has all rows.
 * @param reusesMemory - Lets each piece overwrite the one before, which spares the garbage collector gigabytes.
 */
export async function* rowsOfAllRanks(
  { shape, values, part }: StateTensor,
  group: Group | null,
  pieceValues: number = PIECE_VALUES,
  reusesMemory: boolean = false,
): AsyncGenerator<Float32Array> {
  if (part === undefined || group === null) {
    yield values;
    return;
  }
  const rowLength = values.length / (shape[0] as number);
  // Only rank 0 receives, so the others pass the same untouched memory each time.
  const room = group.rank > 0 || reusesMemory ? new Float32Array(pieceValues) : null;
  const roomFor = (length: number) => room?.subarray(0, length) ?? new Float32Array(length);
  for (let rank = 0; rank < group.size; rank++) {
    const { numRows } = classRange(part.totalRows / part.rowsPerClass, rank, group.size);
    const length = numRows * part.rowsPerClass * rowLength;
    for (let begin = 0; begin < length; begin += pieceValues) {
      const end = Math.min(length, begin + pieceValues);
      const piece = rank === group.rank ? values.subarray(begin, end) : roomFor(end - begin);
      await group.sendToRoot(piece, rank, { name: 'rows' });
      if (group.rank === 0) yield piece;
    }
  }
  // Without the barrier, a rank could close its sockets before rank 0 has received its rows.
  await group.barrier({ name: 'rows', lane: 'bulk' });
}

/**
 * Copies the part of a piece that belongs to this rank's rows into its tensor.
 *
 * @param begin - The index of the piece's first value in the complete tensor.
 */
export function copyLocalRows({ shape, values, part }: StateTensor, piece: Float32Array, begin: number): void {
  const first = part === undefined ? 0 : part.firstRow * (values.length / (shape[0] as number));
  const from = Math.max(begin, first);
  const to = Math.min(begin + piece.length, first + values.length);
  if (from < to) values.set(piece.subarray(from - begin, to - begin), from - first);
}
