import { it } from 'vitest';
import { expectLostRankNamed } from './support/rank-processes.ts';

// A stopped rank keeps its connections, so only its missing heartbeats give it away.
it.each<[NodeJS.Signals, string, string, number]>([
  ['SIGSTOP', 'auto', 'sockets', 1],
  ['SIGSTOP', 'auto', 'shared memory', 1],
  ['SIGKILL', 'halving-doubling', 'sockets', 1],
  ['SIGKILL', 'two-level', 'sockets', 2],
  ['SIGKILL', 'two-level', 'shared memory', 2],
  ['SIGSTOP', 'two-level', 'shared memory', 2],
])(
  'ranks in separate processes report which one got %s, and in which bucket (%s, %s, hosts: %i)',
  (signal, algorithm, memory, hosts) => expectLostRankNamed(signal, { algorithm, memory, hosts }),
);
