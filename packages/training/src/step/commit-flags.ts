import type { Collectives, Program } from '@circlet/tensorflow';
import type { Ballot } from '../trainer.ts';

/**
 * Collectives that sum a ballot with the last bucket of a program: in one all-reduce, so that a vote takes no hop of its own.
 *
 * @param ballot undefined: they stay as they are
 */
export function withCommitFlags(collectives: Collectives, { ports }: Program, ballot: Ballot | undefined): Collectives {
  if (ballot === undefined) return collectives;
  const last = ports.findLast(({ kind, lane }) => kind === 'allReduce' && lane === 'bulk');
  return {
    ...collectives,
    allReduce(port, buffers, signal) {
      if (port.name !== last?.name) return collectives.allReduce(port, buffers, signal);
      ballot.mark();
      return collectives.allReduce(port, [...buffers, ballot.marks], signal);
    },
  };
}
