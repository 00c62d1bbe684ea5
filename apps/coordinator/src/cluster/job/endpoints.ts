// The coordinator's two servers and their keys. They open before the job exists, so their callbacks look it up with
// `jobOf`. They report unauthorized peers to `onStranger`.
import { hostname } from 'node:os';
import { listenOnFreePort, monotonicMs, portsFor } from '@circlet/common/internal';
import { hostAndPort, reportIntervalMs, tcpAddress } from '@circlet/protocol';
import { addressHint, listeningAddress } from '@circlet/protocol/internal';
import {
  isLoopback,
  type Page,
  type PageAccess,
  type PageOptions,
  type PageRoutes,
  SecurityError,
  servePage,
} from '@circlet/security';
import type { PageToken } from '@circlet/security/internal';
import { PortInUseError } from '@circlet/common';
import { actionRoutes } from '../dashboard/actions.ts';
import { livePageRoutes } from '../dashboard/page-routes.ts';
import { writeKeys } from '../failover/keys-file.ts';
import { outageWindowMs } from '../membership/disconnected.ts';
import { linkTimeoutMs, pingIntervalMs } from '../membership/timeouts.ts';
import { type JobSecurity, jobSecurity } from '../security/job-security.ts';
import { metricsRoutes } from '../telemetry/metrics-routes.ts';
import { type ControlHandlers, type ControlServer, controlServer } from './control-server.ts';
import type { Job, JobContext } from './job.ts';

/** Creates the job's keys, or takes those of a failed coordinator. Minting a token saves them. */
export function openSecurity(context: JobContext): Promise<JobSecurity> {
  const { options, predecessor, onStranger, warn } = context;
  const { mode, tokenMs } = options.access;
  const inheritedKeys = predecessor?.kept;
  return jobSecurity({
    ...{ mode, tokenMs, nowMs: monotonicMs, onStranger, ...inheritedKeys },
    onMint(keys, minted) {
      try {
        writeKeys(jobOf(context).directory.path, { keys, minted });
      } catch (error) {
        const why = (error as Error).message;
        warn(`cannot write the keys of this run: ${why}. Coordinator failover is impossible without them.`);
      }
    },
  });
}

/** Serves the dashboard, Prometheus's `/metrics` and `/sd`, and the workers' metrics. @throws PortInUseError */
export function openDashboard(context: JobContext, owner: PageToken): ReturnType<typeof serveRun> {
  const { options, reporter, predecessor, onStranger, timeMs } = context;
  const actions = actionRoutes({
    token: owner.token,
    state: () => jobOf(context).membership.state,
    dispatch(event) {
      if (event.kind === 'stop') context.stop.isAsked = true;
      jobOf(context).membership.dispatch(event);
    },
    send: (...message) => jobOf(context).control.send(...message),
    log: (...event) => jobOf(context).directory.log(...event),
    nowMs: timeMs,
  });
  const routes = {
    ...livePageRoutes(() => context.job?.live ?? null, actions),
    ...metricsRoutes(context, () => context.job?.membership.state.members ?? []),
  };
  const note = (text: string): void => reporter.note(text);
  const predecessorPage = predecessor === null ? null : { port: predecessor.state.job.pagePort, note };
  // After a failover, the dashboard must not take the port at which the workers look for their coordinator.
  const inRange = portsFor('coordinator', options.membership.portRange)?.filter(
    (port) => port !== hostAndPort(options.bind).port,
  );
  const ports = isLoopback(options.metrics.host) ? undefined : inRange;
  const serve = (host: string): Promise<Page> =>
    serveRun(routes, { ...options.metrics, host, owner }, () => onStranger('http'), predecessorPage, ports);
  return serve(options.metrics.host).catch((error: Error) => {
    // Any node of a job may come to coordinate it, and `--metrics-host` can name the address of only one.
    const isOtherHost = (error.cause as NodeJS.ErrnoException | undefined)?.code === 'EADDRNOTAVAIL';
    if (!isOtherHost || options.scheduled === undefined) throw error;
    context.warn(
      `--metrics-host=${options.metrics.host} is no address of ${hostname()}, which coordinates the job, so the dashboard and /metrics listen on 127.0.0.1 only. To reach them on any node, pass --metrics-host=0.0.0.0.`,
    );
    return serve('127.0.0.1');
  });
}

/**
 * Opens the ZeroMQ socket for the workers' messages. A worker whose connection closes is found in three steps:
 *
 * 1. ZeroMQ calls `disconnected` without naming the peer, so every worker is sent a heartbeat as a probe.
 * 2. The failed send calls `unreachable`, which tells `membership`, the state machine that decides which workers train.
 * 3. A delayed `tick` lets `membership` decide who is lost, once all connections of one network failure have closed.
 *
 * @throws PortInUseError while another coordinator holds the address
 */
export async function openControl(context: JobContext, { socketOptions }: JobSecurity): Promise<ControlServer> {
  const { options, incarnation, onStranger, timeMs } = context;
  const pingMs = pingIntervalMs(options.membership.maxWorkers);
  const tickDelayMs = outageWindowMs({ pingIntervalMs: pingMs });
  const scheduleTick = throttled(() => {
    setTimeout(() => jobOf(context).membership.dispatch({ kind: 'tick', nowMs: timeMs() }), tickDelayMs).unref();
  });
  const handlers: ControlHandlers = {
    message: (...received) => jobOf(context).receive(...received),
    versionMismatch: (error) => jobOf(context).observer.versionMismatch(error),
    unauthorized: onStranger,
    unreachable(id) {
      jobOf(context).membership.dispatch({ kind: 'disconnected', id, nowMs: timeMs() });
      scheduleTick();
    },
    disconnected: workerProbe(context),
  };
  const { bind, timeouts, membership } = options;
  const { host, port } = hostAndPort(bind);
  const timeoutMs = isLoopback(host) ? timeouts.heartbeatTimeoutMs : linkTimeoutMs(timeouts);
  const ports = port > 0 ? undefined : portsFor('coordinator', membership.portRange);
  const address = await listeningAddress('the coordinator', host, bind);
  if (isLoopback(address) && !isLoopback(host))
    context.warn(`No other host can join at --bind=${bind}.${addressHint(host)}`);
  return await listenOnFreePort('the coordinator', ports, (free) =>
    controlServer(tcpAddress(address, free || port || '*'), socketOptions, handlers, incarnation, timeoutMs, pingMs),
  );
}

/** Connections that close together are handled at this interval, since handling each would visit every worker. */
const THROTTLE_MS = 50;
const SECOND_ROUND_MS = 300;

/** Returns a function that probes all workers twice, because a send may succeed just after its connection closed. */
function workerProbe(context: JobContext): () => void {
  let secondRound: NodeJS.Timeout | undefined;
  return throttled(() => {
    sendHeartbeats(jobOf(context));
    clearTimeout(secondRound);
    secondRound = setTimeout(() => sendHeartbeats(jobOf(context)), SECOND_ROUND_MS).unref();
  });
}

/** Returns a function that calls `run` at once, and once more for all the calls of the next {@link THROTTLE_MS}. */
function throttled(run: () => void): () => void {
  let state: 'idle' | 'cooldown' | 'pending' = 'idle';
  const runNow = (): void => {
    state = 'cooldown';
    setTimeout(() => {
      if (state === 'pending') runNow();
      else state = 'idle';
    }, THROTTLE_MS).unref();
    run();
  };
  return () => {
    if (state === 'idle') runNow();
    else state = 'pending';
  };
}

/**
 * Sends a heartbeat to each connected worker. A failed send reveals one that disconnected without a message.
 *
 * @param round - The number of a periodic round. In a large run, the workers get these heartbeats round-robin.
 */
export function sendHeartbeats({ membership, control }: Job, round?: number): void {
  const { members, step, phase } = membership.state;
  // `reportIntervalMs` grows with the number of workers, so this ratio is 1 in a small run.
  const roundsPerHeartbeat = round === undefined ? 1 : reportIntervalMs(members.length) / reportIntervalMs(1);
  members.forEach(({ id, isDisconnected }, index) => {
    const isDue = (index + (round ?? 0)) % roundsPerHeartbeat === 0;
    if (isDisconnected || !isDue) return;
    control.send(id, 'heartbeat', { step, phase, residentBytes: 0, shareDone: 0 });
  });
}

function jobOf({ job }: JobContext): Job {
  if (job === null) throw new Error('the coordinator is still starting');
  return job;
}

/** The port at which the previous coordinator served the dashboard. */
interface FormerPage {
  readonly port: number;
  readonly note: (text: string) => void;
}

/**
 * Starts the HTTP server of a run's dashboard and metrics.
 *
 * @param former - After a failover, its port is reused unless another is requested, so that open tabs and Prometheus
 * reconnect.
 * @param ports - The ports to choose from if none is requested.
 * @throws PortInUseError, PageOptionsError
 */
export async function serveRun(
  routes: PageRoutes,
  access: PageAccess & Pick<PageOptions, 'owner'>,
  onRefused: () => void,
  former: FormerPage | null = null,
  ports?: readonly number[],
): Promise<Page> {
  const port = access.port === 0 && former !== null ? former.port : access.port;
  try {
    return await listenOnFreePort('/metrics', port === 0 ? ports : undefined, (free) =>
      servePage(routes, { ...access, port: port || free, onRefused }),
    );
  } catch (cause) {
    if (cause instanceof SecurityError || cause instanceof PortInUseError) throw cause;
    // A busy port is an error if the user asked for it. If it was the previous coordinator's, a free one is used.
    if (port === access.port) throw new PortInUseError('/metrics', `${access.host}:${port}`, { cause });
    former?.note(
      `The dashboard's previous port ${port} is in use, so open browser tabs will not reconnect by themselves.`,
    );
    return await serveRun(routes, access, onRefused, null, ports);
  }
}
