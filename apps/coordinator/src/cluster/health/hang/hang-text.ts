import type { Hang, WaitEdge } from './find-hang.ts';

/** The waits alone do not tell these causes apart. */
const NOTHING_ARRIVES = 'nothing arrives, as on a broken link or an overloaded host';

/** Describes a hang: the late rank, what it does, and who waits for it. A `circle` is a cycle of waiting ranks. */
export function hangText({ cause, seconds, chain }: Hang): string {
  const since = `for ${seconds.toFixed(0)} s`;
  const last = chain.at(-1);
  const where = last === undefined ? '' : ` in ${opName(last.wait)}`;
  const what = last === undefined ? 'makes no progress' : `has not ${missingAction(last.wait)}`;
  switch (cause.kind) {
    case 'busy':
      return `rank ${cause.rank} ${what}: it has been ${phaseText(cause.phase)} ${since}${chainText(chain)}`;
    case 'silent':
      return (
        `rank ${cause.rank} ${what}: it has sent no heartbeat ${since}, ` +
        `and was last ${phaseText(cause.phase)} at step ${cause.step}${chainText(chain)}`
      );
    case 'circle':
      return (
        `ranks ${cause.ranks.join(', ')} have waited for each other${where} ${since}: ` +
        `${NOTHING_ARRIVES}${chainText(chain)}`
      );
    case 'lost': {
      // `to` is negative if the rank waits for all others, as in a barrier.
      const whom = cause.to < 0 ? 'the other ranks, which have arrived' : `rank ${cause.to}, which has done its part`;
      return `rank ${cause.from} has waited${where} ${since} for ${whom}: ${NOTHING_ARRIVES}${chainText(chain)}`;
    }
  }
}

function missingAction(wait: WaitEdge['wait']): string {
  const { name, kind } = wait;
  if (kind === 'send') return `received ${opName(wait)}`;
  return `${name.startsWith('bucket') ? 'produced' : 'reached'} ${opName(wait)}`;
}

/** Names a collective op. That of a gradient bucket is like `bucket2#5`, where 5 is its index among all such ops. */
function opName({ name }: WaitEdge['wait']): string {
  const [, bucket] = /^bucket(\d+)#\d+$/.exec(name) ?? [];
  return bucket === undefined ? `'${name}'` : `bucket ${bucket}`;
}

const PHASE_TEXTS: Readonly<Record<string, string>> = {
  'waiting for data': 'in the input pipeline',
  gradients: 'computing gradients',
  compiling: 'compiling a graph',
  'idle first run': "in a graph's first run without computing on the CPU, as when a GPU hangs,",
  'idle step': 'in a step without computing on the CPU, as when a GPU hangs,',
  apply: 'applying the optimizer step',
  validation: 'in validation',
  checkpoint: 'saving a checkpoint',
  'replica audit': 'checking replica consistency',
  evaluation: 'in the final evaluation',
};

function phaseText(phase: string): string {
  return PHASE_TEXTS[phase] ?? `in '${phase}'`;
}

/** Only the last edges of a long chain, those nearest to the cause, are shown. */
const MAX_EDGES = 6;

function chainText(chain: readonly WaitEdge[]): string {
  if (chain.length === 0) return '';
  const edges = chain.slice(-MAX_EDGES).map(({ from, to }) => `rank ${from} waits for rank ${to}`);
  return ` (${chain.length > MAX_EDGES ? '…, ' : ''}${edges.join(', ')})`;
}
