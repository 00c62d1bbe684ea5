import { randomUUID } from 'node:crypto';
import { hostname } from 'node:os';
import { type ControlBodies, MAX_CONTROL_BYTES } from '@circlet/protocol';
import { decodeJoinToken, type JoinToken, registryText } from '@circlet/security';
import { hasNativeBf16, selectedDevice } from '@circlet/tensorflow/hardware';
import { type BuildOptions, buildWorker, type BuiltWorker } from './build-worker.ts';
import { type ControlLink, joinCoordinator } from './control/control-link.ts';
import { failureOf, gpuFailureOf } from './control/failure.ts';
import { hostForPeers } from './control/host-for-peers.ts';
import { type RejectionLog, rejectionLog } from './control/unauthorized-peers.ts';
import { participate, type ParticipateOptions } from './elastic/participate.ts';
import { killSelf } from './kill-self.ts';
import { CoordinatorGoneError, CoordinatorUnreachableError, LeftBehindError, RunAbortedError } from './errors.ts';
import { type ClockReadings, readClocks } from './telemetry/clock-readings.ts';
import { sendTotals } from './telemetry/send-totals.ts';
import { stepTimeline } from './telemetry/step-timeline.ts';

export interface JoinOptions extends Omit<ParticipateOptions, 'rejections' | 'mode'>, BuildOptions {
  readonly coordinator: string;
  /** What the coordinator gave a worker it started itself; −1 for one that came on its own. */
  readonly slot: number;
  /** Null: the coordinator wants none. */
  readonly token: JoinToken | null;
  /** How long to wait for the coordinator's first answer. */
  readonly patienceMs: number;
  /** The run's peer timeout, which the coordinator gives to the workers that it starts. Others learn it when they join. */
  readonly peerTimeoutMs?: number | undefined;
  readonly circletVersion: string;
  /** For whoever started this worker by hand. */
  readonly say: (text: string) => void;
}

/** A worker told to leave that is still busy after this long ends anyway. */
const LEAVE_MS = 5_000;
/** Often enough that some question is answered at once between two moments at which drift would show. */
const CLOCK_QUESTION_MS = 200;

/**
 * A worker's life: join, train, leave. One that was left behind joins again, with all that it has built. Returns the exit code.
 * @throws what keeps it from joining
 */
export async function joinRun(options: JoinOptions): Promise<number> {
  let worker: BuiltWorker | null = null;
  let builtFor = '';
  let job: string | null = null;
  let wasIn = false;
  let { token } = options;
  const instance = randomUUID();
  const rejections = rejectionLog();
  const mode = token?.mode ?? 'plain';
  try {
    for (;;) {
      options.say(`joining ${options.coordinator}`);
      const joined = await join(options, instance, token, wasIn);
      if (joined === null) return 0;
      const { link, welcome } = joined;
      // The first one may be too old when it is needed again.
      if (welcome.memberToken !== '') token = decodeJoinToken(welcome.memberToken);
      job ??= welcome.job;
      if (job !== welcome.job) throw new RunAbortedError(`another run now uses ${options.coordinator}`);
      const isOver = await stay(options, link, welcome, async (timeline) => {
        // Before the first step, `precision: auto` and the memory plan may change with the workers that join.
        const configuration = JSON.stringify([welcome.recipe, welcome.memoryPlans?.[0]]);
        if (configuration !== builtFor) {
          await worker?.[Symbol.asyncDispose]();
          worker = null;
          builtFor = configuration;
        }
        worker ??= await buildWorker(options, welcome, link);
        worker.assertFitsGpu();
        report(rejections, worker, link);
        relayMetrics(worker, link);
        using _totals = sendTotals(worker.metrics, (totals) => link.send('totals', totals));
        options.say('joined');
        const { gpuId, gpuName } = worker.compute;
        if (gpuName !== '') options.say(`computing on GPU ${gpuId} (${gpuName})`);
        // The way there is known to exist now.
        const host = options.host ?? (await hostForPeers(options.coordinator));
        await participate(worker, link, welcome, timeline(welcome.trace), {
          ...options,
          host,
          mode,
          rejections,
        });
      });
      if (typeof isOver === 'number') return isOver;
      // The others have gone on without it, which is what it wanted.
      if (options.leave.aborted) return 0;
      wasIn = true;
      options.say(`${isOver}; joining again`);
    }
  } finally {
    await (worker as BuiltWorker | null)?.[Symbol.asyncDispose]();
  }
}

/** Answers the scrapes that the coordinator relays. One that fails here times out there. */
function relayMetrics({ metrics }: BuiltWorker, link: ControlLink): void {
  link.onMetricsWanted(() => {
    registryText(metrics.registry)
      .then((text) => text.length < MAX_CONTROL_BYTES / 2 && link.send('metricsText', { text }))
      .catch(() => undefined);
  });
}

function report(rejections: RejectionLog, { metrics }: BuiltWorker, link: ControlLink): void {
  rejections.reportTo({
    count: metrics.stranger,
    log: (text) => link.send('note', { level: 'warn', text: `rank ${metrics.rank}: ${text}` }),
  });
}

/** Returns null when the user asks the worker to leave before the coordinator has answered. */
async function join(
  { coordinator, slot, patienceMs, peerTimeoutMs, circletVersion, leave }: JoinOptions,
  instance: string,
  token: JoinToken | null,
  wasIn: boolean,
): Promise<Awaited<ReturnType<typeof joinCoordinator>> | null> {
  // A worker with a slot must tell its coordinator that it leaves, or it would be started again.
  const cancel = slot < 0 ? leave : undefined;
  try {
    const gpu = selectedDevice()?.gpu ?? null;
    const hardware = { device: gpu === null ? 'cpu' : 'gpu', nativeBf16: hasNativeBf16(gpu === null ? [] : [gpu]) };
    const self = { circletVersion, host: hostname(), pid: process.pid, slot, instance, hardware };
    return await joinCoordinator(coordinator, self, patienceMs, token, peerTimeoutMs, cancel);
  } catch (error) {
    if (cancel?.aborted === true) return null;
    // It was there: that it has gone is no mistake in the address.
    if (!wasIn || !(error instanceof CoordinatorUnreachableError)) throw error;
    throw new CoordinatorGoneError(patienceMs / 1000);
  }
}

/**
 * One connection, from Join to its end. @returns the exit code, or why it is worth joining again: in words, since an error's stack
 * would hold on to all that the connection had
 */
async function stay(
  { printWarning }: JoinOptions,
  link: ControlLink,
  welcome: ControlBodies['welcome'],
  work: (timeline: (isWanted: boolean) => ReturnType<typeof stepTimeline> | null) => Promise<void>,
): Promise<number | string> {
  using clock = { readings: null as ClockReadings | null, [Symbol.dispose]: () => clock.readings?.[Symbol.dispose]() };
  let timeline: ReturnType<typeof stepTimeline> | null = null;
  link.ended.addEventListener('abort', () => {
    if (!(link.ended.reason instanceof LeftBehindError)) setTimeout(() => killSelf('SIGKILL'), LEAVE_MS).unref();
  });
  let failure: ReturnType<typeof failureOf>;
  try {
    await work((isWanted) => {
      if (!isWanted) return null;
      clock.readings = clockOf(link);
      timeline = stepTimeline((trace) => link.send('trace', trace), clock.readings);
      return timeline;
    });
    return 0;
  } catch (error) {
    if (link.ended.aborted) {
      const reason = link.ended.reason as Error;
      if (reason instanceof LeftBehindError) return reason.message;
      printWarning(reason.message);
      return 1;
    }
    failure = selectedDevice()?.gpu == null ? failureOf(error) : gpuFailureOf(error, welcome);
    (timeline as ReturnType<typeof stepTimeline> | null)?.flush();
    link.send('failed', { ...failure, step: 0 });
    if (failure.nextMemoryPlan === undefined) printWarning(failure.message);
  } finally {
    await link[Symbol.asyncDispose]();
  }
  if (failure.nextMemoryPlan !== undefined) {
    // The coordinator accepts a smaller memory plan by sending all workers away.
    if (link.ended.reason instanceof LeftBehindError) return link.ended.reason.message;
    printWarning(failure.message);
  }
  return failure.userError ? 2 : 1;
}

function clockOf(link: ControlLink): ClockReadings {
  const clock = readClocks({
    ask: (question) => link.send('clockQuestion', question),
    nowMs: () => performance.now(),
    intervalMs: CLOCK_QUESTION_MS,
  });
  link.onClockAnswer((answer) => clock.answered(answer));
  return clock;
}
