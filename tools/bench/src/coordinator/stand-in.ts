import {
  type ControlBodies,
  type ControlKind,
  decodeEnvelope,
  encodeControl,
  reportIntervalMs,
  STEP_PHASES,
} from '@circlet/protocol';
import { heartbeat, type JoinToken } from '@circlet/security';
import { type Context, Dealer } from 'zeromq';

export const WORKERS_PER_NODE = 8;
/** A step takes this long, like one of ResNet100 on a GPU. */
const STEP_MS = 100;
/** Only a `prepare` that lists many members is this large. */
const MIN_LARGE_PREPARE_BYTES = 16_384;
/** A rank of a large run has about this many direct peers. */
const NUM_PEERS = 11;

/** A worker that computes nothing, but sends what a real one sends, over a connection of its own. Disposal kills it. */
export interface StandIn extends Disposable {
  /** The last generation that it was told to train in, or 0. */
  readonly committed: number;
  /** Resolves when the coordinator has handled all that this worker has sent. */
  drained(): Promise<void>;
}

export interface StandInCluster {
  readonly context: Context;
  readonly address: string;
  readonly token: JoinToken;
  readonly circletVersion: string;
  readonly codeHash: string;
  readonly numWorkers: number;
  /** The number of steps that all stand-ins have trained. The first stand-in advances it. */
  step: number;
  /** The number of heartbeats that they have sent. */
  numHeartbeats: number;
  /** Whether they send no reports for the moment. */
  isPaused: boolean;
  /** The summary of its metrics with which each of them answers a scrape. */
  readonly metricsText: string;
}

export function startStandIn(cluster: StandInCluster, index: number): StandIn {
  const { context, address, token, circletVersion, codeHash, numWorkers } = cluster;
  const { publicKey: curvePublicKey, secretKey: curveSecretKey } = token.joinKeys;
  const keys = { curveServerKey: token.coordinatorKey, curvePublicKey, curveSecretKey };
  const routingId = String(index).padStart(20, 'w');
  const socket = new Dealer({ context, routingId, linger: 0, ...heartbeat(1_000, 600_000), ...keys });
  const node = Math.floor(index / WORKERS_PER_NODE);
  const host = `node-${node}.cluster.invalid`;
  const metricsAddress = `http://${host}:${9000 + index}/metrics`;
  let [incarnation, numReliable, generation, committed] = [0, 0, 0, 0];
  let isTraining = false;
  let onAnswer = (): void => undefined;
  let tail = Promise.resolve();
  const send = <K extends ControlKind>(kind: K, body: ControlBodies[K], sequence = 0): void => {
    const bytes = encodeControl(kind, body, { incarnation, sequence });
    tail = tail.then(() => socket.send(bytes)).catch(() => undefined);
  };
  const sendAvailable = (): void => {
    const endpoints = [0, 1].map((lane) => `tcp://${host}:${20_000 + 2 * index + lane}`);
    const position = { hasState: committed > 0, step: cluster.step, batches: cluster.step, refused: [] };
    send('available', { generation, ...position, endpoints, arithmetic: [], metricsAddress }, ++numReliable);
  };
  const onPrepare = (): void => {
    const plan = { planHash: 'a'.repeat(64), dataFingerprint: 'b'.repeat(32), engine: 'a stand-in', notes: [] };
    const sizes = { stepsPerEpoch: 1e3, totalSteps: 1e5, numClasses: 1e5, numImages: 1e7, numParameters: 65e6 };
    const position = { generation: ++generation, firstStep: cluster.step, firstBatch: cluster.step };
    send('ready', { ...plan, ...sizes, ...position, metricsAddress }, ++numReliable);
  };
  const receive = (bytes: Buffer): void => {
    // Real workers decode the member list in parallel. One process that did it for all would be what is timed.
    if (bytes.length >= MIN_LARGE_PREPARE_BYTES) return onPrepare();
    const { message, head } = decodeEnvelope(bytes);
    ({ incarnation } = head);
    if (message.kind === 'welcome') sendAvailable();
    else if (message.kind === 'prepare') onPrepare();
    else if (message.kind === 'commit') [isTraining, committed] = [true, generation];
    else if (message.kind === 'clockAnswer') onAnswer();
    else if (message.kind === 'metricsWanted') send('metricsText', { text: cluster.metricsText, isSummary: true });
    else if (message.kind === 'flightWanted') send('flightRecord', flightRecord(generation, numWorkers));
    else if (message.kind === 'abandon') {
      isTraining = false;
      send('flightRecord', flightRecord(generation, numWorkers));
      sendAvailable();
    }
  };
  const timers: NodeJS.Timeout[] = [];
  const every = (intervalMs: number, act: () => void): void => {
    const begin = (): void => void timers.push(setInterval(() => cluster.isPaused || act(), intervalMs));
    // Real workers start at different times, so their reports do not arrive together.
    timers.push(setTimeout(begin, (intervalMs * index) / numWorkers));
  };
  const peers = Array.from({ length: NUM_PEERS }, (_, bit) => (index + 2 ** bit) % numWorkers);
  every(1_000, () => {
    if (incarnation === 0) return;
    const { step } = cluster;
    cluster.numHeartbeats++;
    send('heartbeat', { step, phase: 'gradients', residentBytes: 4e9, shareDone: 0, cpuSeconds: step });
    const wait = { name: 'bucket 3', lane: 'bulk', sequence: step, phase: 'reduce', chunk: 1, kind: 'receive' };
    const waiting = [{ ...wait, peer: peers[0] ?? 0, seconds: 0.01 }];
    send('whereabouts', { generation, step, phase: 'gradients', idleSeconds: 0.01, waiting });
  });
  const reportMs = reportIntervalMs(numWorkers);
  every(reportMs, () => {
    if (!isTraining) return;
    const seconds = reportMs / 1000;
    const times = { steps: reportMs / STEP_MS, seconds, dataSeconds: 0, computeSeconds: 0.8 * seconds };
    const load = { load: 8, cores: 64, cpuPressure: 0, cpuSteal: 0 };
    const edges = peers.map((to) => ({ to, share: 0.1 }));
    const byStep = (share: number): number[] => new Array<number>(times.steps).fill((share * STEP_MS) / 1000);
    const steps = { dataByStep: byStep(0), waitByStep: byStep(0.2), restByStep: byStep(0.8) };
    send('pace', { ...times, ...steps, ...load, lastStep: cluster.step, exchangedBytes: 1e9, edges });
    send('totals', totals(index, peers, cluster.step));
  });
  if (index === 0) every(STEP_MS, () => isTraining && send('progress', progress(cluster.step++)));
  const listen = async (): Promise<void> => {
    for await (const [bytes] of socket) receive(bytes as Buffer);
  };
  socket.connect(address);
  listen().catch((error: unknown) => {
    if (!socket.closed) throw error;
  });
  send('join', { circletVersion, codeHash, host, pid: 1000 + index, slot: -1, instance: routingId });
  return {
    get committed() {
      return committed;
    },
    drained: () =>
      new Promise((resolve) => {
        onAnswer = resolve;
        send('clockQuestion', { askedMs: 0 });
      }),
    [Symbol.dispose]() {
      timers.forEach(clearTimeout);
      if (!socket.closed) socket.close();
    },
  };
}

/** Returns a page of the size that apps/worker/src/telemetry/metrics-summary.ts reaches at most: 30 metrics with 90 series. */
export function metricsText(): string {
  const metrics = Array.from({ length: 30 }, (_, index) => {
    const name = `circlet_worker_some_metric_${index}_seconds_total`;
    const series = ['a', 'b', 'c'].map((kind) => `${name}{kind="kind ${kind}",run="20260101-120000-face"} ${Math.PI}`);
    return [`# HELP ${name} ${'Some help. '.repeat(8)}`, `# TYPE ${name} counter`, ...series].join('\n');
  });
  return `${metrics.join('\n\n')}\n`;
}

function progress(step: number): ControlBodies['progress'] {
  const seconds = [{ phase: 'gradients', seconds: STEP_MS / 1000 }];
  const similarities = { meanPositive: 0.6, meanNegative: 0.1, positiveQuantiles: [], negativeQuantiles: [] };
  const optimizer = { loss: 1, learningRate: 0.1, gradientNorm: 1 };
  return { step, batch: step, epoch: step / 1e3, images: 8192, seconds, ...optimizer, ...similarities };
}

function totals(rank: number, peers: readonly number[], value: number): ControlBodies['totals'] {
  const series = (name: string, labels: readonly (readonly string[])[]): ControlBodies['totals']['totals'] =>
    labels.map((values) => ({ metric: `circlet_workers_${name}`, labels: values, value }));
  const each = (...values: readonly string[]): string[][] => values.map((one) => [one]);
  const unlabelled = ['flops_total', 'hardware_limit_flops', 'resident_bytes', 'cpu_seconds_total', 'gpu_power_watts'];
  return {
    totals: [
      ...series('phase_seconds_total', each(...STEP_PHASES)),
      ...series('waiting_seconds_total', each('data', 'workers')),
      ...series('all_reduce_seconds_total', each('hidden', 'exposed')),
      ...series('collective_seconds_total', each('ring', 'two-level')),
      ...series('collective_bus_bytes_total', each('ring', 'two-level')),
      ...series('gpu_memory_bytes', each('used', 'total')),
      ...series(
        'edge_waiting_seconds_total',
        peers.map((peer) => [String(peer), String(rank)]),
      ),
      ...unlabelled.flatMap((name) => series(name, [[]])),
    ],
  };
}

/** Returns a record of the length that apps/worker/src/telemetry/flight-record.ts gives it. */
function flightRecord(generation: number, numWorkers: number): ControlBodies['flightRecord'] {
  const entry = { generation, step: 1, kind: 'phase', name: 'gradients', lane: 'bulk', sequence: 1, phase: 'reduce' };
  const rest = { chunk: 1, waits: [], beganAgo: 0.123456, endedAgo: 0.012345, failed: false };
  return { entries: Array.from({ length: Math.min(256, 1 + 16_384 / numWorkers) }, () => ({ ...entry, ...rest })) };
}
