// These flags belong to more than one command.
import { type Flag, UsageError } from '@circlet/common';
import { checkPortRange } from '@circlet/common/internal';
import { METRICS_ACCESS_FLAGS } from '@circlet/worker/tasks';
import { timeoutSeconds } from '../operations/timeout-flags.ts';
import { wholeNumber } from '../cluster/settings/parse-values.ts';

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

/** These flags state what a file of pretrained weights may not say. */
export const PRETRAINED_FLAGS: readonly Flag[] = [
  {
    name: 'onnx-output',
    value: 'TENSOR',
    help: 'Output or inner tensor of an ONNX file that is the embedding; default: its output, before the classifier',
  },
  {
    name: 'mean',
    value: 'R,G,B',
    help: 'Mean that normalizes pixels from 0 to 1, as in torchvision, whereas a recipe’s is from 0 to 255; default: the recipe’s or the pretrained model’s',
    parse: perChannel,
  },
  { name: 'std', value: 'R,G,B', help: 'Standard deviation that goes with --mean', parse: perChannel },
  // With `keepsFalse`, a library caller's `bgr: false` overrides the model's setting instead of counting as absent.
  { name: 'bgr', help: 'Give the network BGR images, as AdaFace and models from Caffe expect', keepsFalse: true },
];

function perChannel(flag: string, value: unknown): number[] {
  const values = String(value)
    .split(',')
    .map((text) => (text.trim() === '' ? NaN : Number(text)));
  if ([1, 3].includes(values.length) && values.every((one) => one >= 0 && one <= 1)) return values;
  throw new UsageError(
    `${flag}: expected one or three numbers from 0 to 1, such as ${flag}=0.5,0.5,0.5, got '${String(value)}'. Divide values for pixels up to 255 by 255.`,
  );
}

export const SKIP_EMBEDDINGS: Flag = {
  name: 'skip-embeddings',
  help: 'Write the report without the plots of held-out embeddings, which take seconds to minutes',
};

export const PORT_RANGE: Flag = {
  name: 'port-range',
  value: 'FIRST-LAST',
  help: 'TCP ports that a firewall leaves open between the hosts: 10 for each worker of a host, and 10 more; default: any free ports',
  parse: checkPortRange,
};

export const TIMEOUT_FLAGS: readonly Flag[] = [
  {
    name: 'heartbeat-timeout',
    value: 'SECONDS',
    help: 'Longest stall or network outage that loses no worker; default: $CIRCLET_HEARTBEAT_TIMEOUT, or 2',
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
    name: 'mlflow',
    value: 'URL',
    help: 'MLflow tracking server that gets the recipe’s values, the curves and the final scores',
  },
  {
    name: 'metrics-port',
    value: 'PORT',
    help: 'Port of the dashboard and /metrics; 0 picks a free one, or after take-over the previous one',
    default: '0',
    parse: integer(0, 65_535),
  },
  ...METRICS_ACCESS_FLAGS,
];
