import { randomUUID } from 'node:crypto';
import { hostname } from 'node:os';
import { errorText, hostForOthers } from '@circlet/common';
import { type ControlBodies, hostAndPort, MAX_CONTROL_BYTES, routeTo } from '@circlet/protocol';
import { decodeJoinToken, isLoopback, type JoinToken, registryText } from '@circlet/security';
import { hasNativeBf16, selectedDevice } from '@circlet/tensorflow/hardware';
import { type BuildOptions, buildWorker, type BuiltWorker } from './build-worker.ts';
import { type ControlLink, joinCoordinator } from './control/control-link.ts';
import { failureOf, gpuFailureOf } from './control/failure.ts';
import { rejectionLog } from './control/unauthorized-peers.ts';
import { participate, type ParticipateOptions } from './elastic/participate.ts';
import { killSelf } from './kill-self.ts';
import { CoordinatorGoneError, CoordinatorUnreachableError, LeftBehindError, RunAbortedError } from './errors.ts';
import type { Joined } from './tasks/supervise-worker.ts';
import { type ClockReadings, readClocks } from './telemetry/clock-readings.ts';
import { sendTotals } from './telemetry/send-totals.ts';
import { type StepTimeline, stepTimeline } from './telemetry/step-timeline.ts';

export interface JoinOptions extends Omit<ParticipateOptions, 'rejections' | 'mode'>, BuildOptions {
  readonly coordinator: string;
  /** The index of this worker among those that its coordinator started, or −1 if a user started it. */
  readonly slot: number;
  /** The join token, or null if the coordinator needs none. */
  readonly token: JoinToken | null;
  /** How long to wait for the coordinator's first answer. */
  readonly patienceMs: number;
  /** The run's peer timeout, which the coordinator gives to the workers that it starts. Others learn it when they join. */
  readonly peerTimeoutMs?: number | undefined;
  readonly circletVersion: string;
  /** Prints a line for the user who started this worker by hand. */
  readonly print: (text: string) => void;
}

/** A worker that is still busy this long after its run has ended kills itself. */
const LEAVE_MS = 5_000;
/** Traces need the coordinator's clock. It is read this often, to get a low-latency sample before the clocks drift. */
const CLOCK_SAMPLE_MS = 200;

/**
 * Runs a worker: it joins a run through the coordinator, whose `welcome` holds the run's settings, trains and leaves.
 * If the coordinator drops it (`LeftBehindError`), it joins again and keeps its data and compiled graphs.
 *
 * @returns The exit code.
 * @throws the error that prevents it from joining
 */
export async function joinRun(options: JoinOptions): Promise<number> {
  let worker: BuiltWorker | null = null;
  /** The recipe and memory settings for which `worker` was built. */
  let builtFor = '';
  /** The ID of the run that this worker first joined. */
  let job: string | null = null;
  let isRejoining = false;
  let { token } = options;
  const instance = randomUUID();
  const rejections = rejectionLog();
  const mode = token?.mode ?? 'plain';
  try {
    for (;;) {
      options.print(`joining ${options.coordinator}`);
      const joined = await join(options, instance, token, isRejoining);
      if (joined === null) return 0;
      const { link, welcome } = joined;
      // The join token may have expired by the time that this worker must join again.
      if (welcome.memberToken !== '') token = decodeJoinToken(welcome.memberToken);
      const isStartedByUser = options.slot < 0;
      if (isStartedByUser)
        tellParent({ kind: 'joined', coordinator: options.coordinator, memberToken: welcome.memberToken });
      job ??= welcome.job;
      if (job !== welcome.job) throw new RunAbortedError(`another run now uses ${options.coordinator}`);
      const outcome = await runSession(options, link, welcome, async (startTimeline) => {
        // Before the first step, `precision: auto` and the gradient accumulation may change with the workers that join.
        const configuration = JSON.stringify([welcome.recipe, welcome.memoryPlans?.[0]]);
        if (configuration !== builtFor) {
          await worker?.[Symbol.asyncDispose]();
          worker = null;
          builtFor = configuration;
        }
        worker ??= await buildWorker(options, welcome, link);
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
        // A route to the coordinator is now known to exist.
        const host = options.host ?? (await hostForPeers(options.coordinator));
        await participate(worker, link, welcome, startTimeline(welcome.trace), { ...options, host, mode, rejections });
      });
      // The outcome is an exit code, or the reason to join again.
      if (typeof outcome === 'number') return outcome;
      // The others have continued without this worker, which wanted to leave anyway.
      if (options.leave.aborted) return 0;
      isRejoining = true;
      options.print(`${outcome}; joining again`);
    }
  } finally {
    await (worker as BuiltWorker | null)?.[Symbol.asyncDispose]();
  }
}

/** Lets the parent process report a crash of this worker to the coordinator. */
function tellParent(message: Joined): void {
  if (process.connected) process.send?.(message, () => undefined);
}

/** Answers the Prometheus scrapes that the coordinator relays. A scrape that fails here times out there. */
function relayMetrics({ metrics }: BuiltWorker, link: ControlLink): void {
  link.onMetricsWanted(() => {
    registryText(metrics.registry)
      .then((text) => {
        if (text.length < MAX_CONTROL_BYTES / 2) link.send('metricsText', { text });
      })
      .catch(() => undefined);
  });
}

/**
 * Returns the default address at which other workers reach this host: that of its route to the coordinator. It is
 * undefined if the coordinator has a loopback address, because all workers are then on this host.
 */
async function hostForPeers(coordinator: string): Promise<string | undefined> {
  const { host, port } = hostAndPort(coordinator);
  const localAddress = await routeTo(host, port);
  if (!isLoopback(localAddress)) return localAddress;
  // Debian and Ubuntu resolve a host's own name to 127.0.1.1, while workers on other hosts reach it by the same name.
  return isLoopback(host) ? undefined : hostForOthers('*');
}

/** Connects to the coordinator. Returns null if the user asks the worker to leave before the answer arrives. */
async function join(
  { coordinator, slot, patienceMs, peerTimeoutMs, circletVersion, leave }: JoinOptions,
  instance: string,
  token: JoinToken | null,
  isRejoining: boolean,
): Promise<Awaited<ReturnType<typeof joinCoordinator>> | null> {
  // A worker that the coordinator started must tell it that it leaves, or it would be started again.
  const cancel = slot < 0 ? leave : undefined;
  try {
    const gpu = selectedDevice()?.gpu ?? null;
    const hardware = { device: gpu === null ? 'cpu' : 'gpu', nativeBf16: hasNativeBf16(gpu === null ? [] : [gpu]) };
    const self = { circletVersion, host: hostname(), pid: process.pid, slot, instance, hardware };
    return await joinCoordinator(coordinator, self, patienceMs, token, peerTimeoutMs, cancel);
  } catch (error) {
    if (cancel?.aborted === true) return null;
    // The coordinator has answered before, so it is gone and the address is right.
    if (!isRejoining || !(error instanceof CoordinatorUnreachableError)) throw error;
    throw new CoordinatorGoneError(patienceMs / 1000);
  }
}

/**
 * Runs `work` for the life of one connection. Returns the exit code, or the reason to join again. That reason is text, because an
 * error's stack would keep the connection's memory alive.
 */
async function runSession(
  { printWarning }: JoinOptions,
  link: ControlLink,
  welcome: ControlBodies['welcome'],
  work: (startTimeline: (isTraced: boolean) => StepTimeline | null) => Promise<void>,
): Promise<number | string> {
  // A traced run polls the coordinator's clock. This holder stops the readings when the connection ends.
  using clock = { readings: null as ClockReadings | null, [Symbol.dispose]: () => clock.readings?.[Symbol.dispose]() };
  let timeline: StepTimeline | null = null;
  link.ended.addEventListener('abort', () => {
    if (!(link.ended.reason instanceof LeftBehindError)) setTimeout(() => killSelf('SIGKILL'), LEAVE_MS).unref();
  });
  let failure: ReturnType<typeof failureOf>;
  try {
    await work((isTraced) => {
      if (!isTraced) return null;
      clock.readings = startClockReadings(link);
      timeline = stepTimeline((trace) => link.send('trace', trace), clock.readings);
      return timeline;
    });
    return 0;
  } catch (error) {
    if (link.ended.aborted) {
      const reason = link.ended.reason as Error;
      if (reason instanceof LeftBehindError) return reason.message;
      printWarning(errorText(reason));
      return 1;
    }
    failure = selectedDevice()?.gpu == null ? failureOf(error) : gpuFailureOf(error, welcome);
    (timeline as StepTimeline | null)?.flush();
    link.send('failed', { ...failure, step: 0 });
    if (failure.nextMemoryPlan === undefined) printWarning(errorText(failure));
  } finally {
    await link[Symbol.asyncDispose]();
  }
  if (failure.nextMemoryPlan !== undefined) {
    // This worker ran out of GPU memory and proposed settings that need less. If the coordinator adopts them, it drops
    // all workers, which then join again.
    if (link.ended.reason instanceof LeftBehindError) return link.ended.reason.message;
    printWarning(errorText(failure));
  }
  return failure.userError ? 2 : 1;
}

function startClockReadings(link: ControlLink): ClockReadings {
  const clock = readClocks({
    ask: (question) => link.send('clockQuestion', question),
    nowMs: () => performance.now(),
    intervalMs: CLOCK_SAMPLE_MS,
  });
  link.onClockAnswer((answer) => clock.answered(answer));
  return clock;
}
