import type { Flag } from '@circlet/common';
import { checkPortRange } from '@circlet/common/internal';
import { DEVICE, integer, PLUGIN } from '@circlet/inference/flags';

export const METRICS_ACCESS_FLAGS: readonly Flag[] = [
  { name: 'metrics-host', value: 'ADDRESS', help: 'Address that the metrics server listens on', default: '127.0.0.1' },
  {
    name: 'metrics-token-file',
    value: 'FILE',
    help: 'File with the token that readers of the metrics need; required on any address but loopback',
  },
  { name: 'metrics-cert', value: 'FILE', help: 'TLS certificate of the metrics server, in PEM' },
  { name: 'metrics-key', value: 'FILE', help: 'Private key of the metrics server’s certificate' },
];

export const JOIN_FLAGS: readonly Flag[] = [
  {
    name: 'coordinator',
    value: 'tcp://HOST:PORT',
    help: 'Address of the coordinator, as serve prints it',
    isRequired: true,
  },
  {
    name: 'token-file',
    value: 'FILE',
    help: 'File with the join token; default: the variable CIRCLET_TOKEN, or on loopback the token of your own serve',
  },
  {
    name: 'host',
    value: 'ADDRESS',
    help: 'Address at which other workers reach this host; default: that of its route to the coordinator',
  },
  {
    name: 'port-range',
    value: 'FIRST-LAST',
    help: 'TCP ports on which this host’s workers listen; default: the range that serve was given',
    parse: checkPortRange,
  },
  { name: 'data', value: 'PATH', help: 'Location of the data on this host; default: the recipe’s' },
  {
    name: 'threads',
    value: 'N',
    help: 'CPU threads of each worker; default: the recipe’s, else all cores or one GPU’s share of them',
    parse: integer(1),
  },
  { ...DEVICE, help: 'Device to compute on; auto claims a visible GPU that no other worker of this host has' },
  {
    name: 'decoders',
    value: 'N',
    help: 'Image-decoding processes; default: the recipe’s, else 1 on the CPU and up to 16 on a GPU',
    parse: integer(1),
  },
  {
    name: 'patience',
    value: 'SECONDS',
    help: 'Time to wait for the token file, and then for the coordinator',
    default: '10',
    parse: integer(1),
  },
  {
    name: 'metrics-port',
    value: 'PORT',
    help: 'Port of the first worker’s /metrics, which the others count up from; 0 picks free ones',
    default: '0',
    parse: integer(0, 65_535),
  },
  PLUGIN,
  ...METRICS_ACCESS_FLAGS,
];
