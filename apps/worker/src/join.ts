import { randomUUID } from 'node:crypto';
import { hostname } from 'node:os';
import { machineId, networkTest } from '@circlet/common/internal';
import { hostAndPort, MAX_CONTROL_BYTES } from '@circlet/protocol';
import { addressHint, listeningAddress } from '@circlet/protocol/internal';
import { registryText } from '@circlet/common/http';
import { decodeJoinToken, isLoopback, type JoinToken } from '@circlet/security';
import { type BuildOptions, buildWorker, type BuiltWorker } from './build-worker.ts';
import { type ControlLink, joinCoordinator } from './control/control-link.ts';
import { rejectionLog } from './control/unauthorized-peers.ts';
import { participate, type ParticipateOptions } from './elastic/participate.ts';
import { CoordinatorGoneError, CoordinatorUnreachableError, RunAbortedError } from './errors.ts';
import { reportDiskWaits } from './loop/failed-reads.ts';
import type { OwnDevice } from './own-device.ts';
import { Session } from './session.ts';
import type { Joined } from './tasks/supervise-worker.ts';
import { metricsSummary } from './telemetry/metrics-summary.ts';
import { sendTotals } from './telemetry/send-totals.ts';

export interface JoinOptions extends Omit<ParticipateOptions, keyof PeerSecurity>, BuildOptions {
  readonly device: OwnDevice;
  /** This host's own `--port-range`, which replaces the run's. */
  readonly portRange?: string | undefined;
  /** The index of this worker among those that its coordinator started, or −1 if a user started it. */
  readonly slot: number;
  /** The join token, or null if the coordinator needs none. */
  readonly token: JoinToken | null;
  /** How long to wait for the coordinator's first answer. */
  readonly patienceMs: number;
  /** The run's peer timeout, which the coordinator gives to the workers that it starts. Others learn it when they join. */
  readonly peerTimeoutMs?: number | undefined;
  readonly circletVersion: string;
  readonly codeHash?: string;
  /** Prints a line for the user who started this worker by hand. */
  readonly print: (text: string) => void;
}

/** How connections between workers are secured, and the log of those that were rejected. */
type PeerSecurity = Pick<ParticipateOptions, 'rejections' | 'mode'>;

/** Keeps the opened data and the compiled graphs from one connection to the next. */
interface WorkerCache {
  worker: BuiltWorker | null;
  /** The cache key, which is the recipe, the memory plan and the use of XLA as JSON. */
  builtFor: string;
}

/**
 * Runs a worker: it joins a run through the coordinator, whose `welcome` holds the run's settings, trains and leaves.
 * If the coordinator drops it, it joins again and keeps its data and compiled graphs.
 *
 * @returns The exit code.
 * @throws the error that prevents it from joining
 */
export async function joinRun(options: JoinOptions): Promise<number> {
  const cache: WorkerCache = { worker: null, builtFor: '' };
  /** The ID of the run that this worker first joined. */
  let job: string | null = null;
  let isRejoining = false;
  let { token } = options;
  /** This identifies the process, because containers may share both the host name and the pid. */
  const instance = randomUUID();
  const security: PeerSecurity = { rejections: rejectionLog(), mode: token?.mode ?? 'plain' };
  // A `--host` at which this worker cannot listen is refused before the run waits for it.
  const { host } = options;
  if (host !== undefined && isLoopback(await listeningAddress('a worker (--host)', host)) && !isLoopback(host))
    options.printWarning(`Other hosts cannot reach --host=${host}.${addressHint(host)}`);
  try {
    for (;;) {
      options.print(`joining ${options.coordinator}`);
      const joined = await join(options, instance, token, isRejoining);
      if (joined === null) return 0;
      const { link } = joined;
      const welcome = { ...joined.welcome, ...(options.portRange !== undefined && { portRange: options.portRange }) };
      // The join token may have expired by the time that this worker must join again.
      if (welcome.memberToken !== '') token = decodeJoinToken(welcome.memberToken);
      const isStartedByUser = options.slot < 0;
      if (isStartedByUser)
        tellParent({ kind: 'joined', coordinator: options.coordinator, memberToken: welcome.memberToken });
      job ??= welcome.job;
      if (job !== welcome.job) throw new RunAbortedError(`another run now uses ${options.coordinator}`);

      const session = new Session(link, welcome, options.printWarning);
      const outcome = await session.run(() => buildAndTrain(options, session, cache, security));
      if (outcome.kind === 'exit') return outcome.code;
      // The others have continued without this worker, which wanted to leave anyway.
      if (options.leave.aborted) return 0;
      isRejoining = true;
      options.print(`${outcome.reason}; joining again`);
    }
  } finally {
    await cache.worker?.[Symbol.asyncDispose]();
  }
}

async function buildAndTrain(
  options: JoinOptions,
  session: Session,
  cache: WorkerCache,
  { rejections, mode }: PeerSecurity,
): Promise<void> {
  if (options.device.fault !== undefined) throw options.device.fault;
  const { link, welcome } = session;
  using _diskWaits = reportDiskWaits(link);
  // Before the first step, `precision: auto`, the gradient accumulation and XLA may change with the workers that join.
  const configuration = JSON.stringify([welcome.recipe, welcome.memoryPlans?.[0], welcome.withoutXla]);
  if (configuration !== cache.builtFor) {
    await cache.worker?.[Symbol.asyncDispose]();
    cache.worker = null;
    cache.builtFor = configuration;
  }
  cache.worker ??= await buildWorker(options, welcome, link);
  const { worker } = cache;
  worker.setShares(welcome.shares);
  worker.assertFitsGpu();

  const { metrics } = worker;
  rejections.reportTo({
    count: metrics.countRejection,
    log: (text) => link.send('note', { level: 'warn', text: `rank ${metrics.rank}: ${text}` }),
  });
  relayMetrics(worker, link);
  using _totals = sendTotals(metrics, welcome.worldSize, (totals) => link.send('totals', totals));

  options.print('joined');
  const { gpuId, gpuName } = worker.compute;
  if (gpuName !== '') options.print(`computing on GPU ${gpuId} (${gpuName})`);
  const timeline = welcome.trace ? session.startTimeline() : null;
  await participate(worker, link, welcome, timeline, { ...options, mode, rejections }).catch(worker.xla.rethrow);
}

/** Lets the parent process report a crash of this worker to the coordinator. */
function tellParent(message: Joined): void {
  if (process.connected) process.send?.(message, () => undefined);
}

/** Answers the Prometheus scrapes that the coordinator relays. A scrape that fails here times out there. */
function relayMetrics({ metrics }: BuiltWorker, link: ControlLink): void {
  link.onMetricsWanted((isSummary) => {
    (isSummary ? metricsSummary(metrics) : registryText(metrics.registry))
      .then((text) => {
        if (text.length < MAX_CONTROL_BYTES / 2) link.send('metricsText', { text, isSummary });
      })
      .catch(() => undefined);
  });
}

/** Connects to the coordinator. Returns null if the user asks the worker to leave before the answer arrives. */
async function join(
  {
    coordinator,
    slot,
    patienceMs,
    peerTimeoutMs,
    circletVersion,
    codeHash = '',
    leave,
    portRange,
    device,
  }: JoinOptions,
  instance: string,
  token: JoinToken | null,
  isRejoining: boolean,
): Promise<Awaited<ReturnType<typeof joinCoordinator>> | null> {
  // A worker that the coordinator started must tell it that it leaves, or it would be started again.
  const cancel = slot < 0 ? leave : undefined;
  try {
    const { hardware } = device;
    const self = { circletVersion, codeHash, host: hostname(), pid: process.pid, slot, instance, hardware };
    return await joinCoordinator(
      coordinator,
      { ...self, machine: machineId() },
      patienceMs,
      token,
      peerTimeoutMs,
      cancel,
    );
  } catch (error) {
    if (cancel?.aborted === true) return null;
    if (!(error instanceof CoordinatorUnreachableError)) throw error;
    // The coordinator has answered before, so the address is right and the coordinator is gone.
    if (isRejoining) throw new CoordinatorGoneError(patienceMs / 1000, coordinator, portRange);
    const { host } = hostAndPort(coordinator);
    error.message += addressHint(host) + networkTest(host, portRange);
    throw error;
  }
}
