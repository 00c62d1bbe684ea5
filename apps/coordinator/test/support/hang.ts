import type { Hang } from '../../src/cluster/health/hang/find-hang.ts';

/**
 * Writes the fields of a hang on one line, so that tests compare them and not the message for users.
 * `busy 1 apply, 9 s, 0>1` means that rank 1 has been busy in the phase `apply` for 9 s, and that rank 0 waits for it.
 */
export function summaryOf({ cause, seconds, chain }: Hang): string {
  const waits = chain.map(({ from, to }) => `${from}>${to}`).join(' ');
  return [`${cause.kind} ${subjectOf(cause)}`, `${seconds} s`, ...(waits === '' ? [] : [waits])].join(', ');
}

function subjectOf(cause: Hang['cause']): string {
  if (cause.kind === 'circle') return cause.ranks.join(' ');
  return cause.kind === 'lost' ? `${cause.from} to ${cause.to}` : `${cause.rank} ${cause.phase}`;
}
