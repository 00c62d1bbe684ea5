// These flags belong to more than one command.
import type { Flag } from '@circlet/common';
import { METRICS_ACCESS_FLAGS } from '@circlet/worker/tasks';
import { timeoutSeconds } from '../operations/timeout-flags.ts';
import { wholeNumber } from '../settings/parse-values.ts';

export { DEVICE, KIND, LABEL_FLAGS, MODEL, OUTSIDE_LINKS, PLUGIN, THREADS } from '@circlet/worker/tasks';

/** Returns the `parse` of a flag whose value is an integer in a range. */
export function integer(min: number, max?: number): NonNullable<Flag['parse']> {
  return (flag, value) => wholeNumber(flag, value, min, max);
}

export const SET: Flag = {
  name: 'set',
  value: 'KEY=VALUE',
  help: 'Override a recipe value, as in --set=optimizer.learningRate=0.05; may be repeated',
  isRepeatable: true,
};

export const SKIP_EMBEDDINGS: Flag = {
  name: 'skip-embeddings',
  help: 'Write the report without the plots of held-out embeddings, which take seconds to minutes',
};

export const TIMEOUT_FLAGS: readonly Flag[] = [
  {
    name: 'heartbeat-timeout',
    value: 'SECONDS',
    help: 'Time without a heartbeat after which a worker is lost; default: $CIRCLET_HEARTBEAT_TIMEOUT, or 2',
    parse: timeoutSeconds,
  },
  {
    name: 'hang-timeout',
    value: 'SECONDS',
    help: 'Shortest pause in training that counts as a hang; default: $CIRCLET_HANG_TIMEOUT, or 5',
    parse: timeoutSeconds,
  },
];

export const OUTPUT_FLAGS: readonly Flag[] = [
  {
    name: 'log-format',
    value: 'text|json',
    help: 'Format of the log; json prints one object on each line',
    default: 'text',
  },
  { name: 'quiet', help: 'Print only warnings and the closing report' },
  SKIP_EMBEDDINGS,
  {
    name: 'metrics-port',
    value: 'PORT',
    help: 'Port of the dashboard and /metrics; 0 picks a free one, or after take-over the previous one',
    default: '0',
    parse: integer(0, 65_535),
  },
  ...METRICS_ACCESS_FLAGS,
];
