import { EXIT, IGNORES_HANGUP, STOP_SIGNALS } from '@circlet/common';
import { HAS_SIGNALS } from '@circlet/common/system';
import { type Ancestor, ancestorsOf, hostProcessTree, isNx, type ProcessTree } from './process-tree.ts';

export interface StopHandlers {
  /** Handles the first request: the run finishes its step, saves a checkpoint and exits. */
  first(reason: string): void;
  /** Handles the second request: the run exits at once. */
  second(): void;
}

/** Where stop requests come from. By default they are this process and its ancestors, checked every second. */
export interface StopSources {
  readonly process?: Pick<NodeJS.Process, 'on' | 'off' | 'ppid'>;
  readonly tree?: ProcessTree;
  readonly nowMs?: () => number;
  readonly intervalMs?: number;
  /** Schedulers and launchers repeat SIGTERM on their own, so under one only a Ctrl-C counts as a second request. */
  readonly isScheduled?: boolean;
  /** Whether a closed terminal is no request. By default it is none under `nohup`. */
  readonly ignoresHangup?: boolean;
}

/**
 * Signals within this time count as one request. Ctrl-C reaches every process of the terminal, and npx and Nx forward
 * it again (Nx also as SIGTERM).
 */
const SAME_PRESS_MS = 500;
/**
 * Signals within this time of the exit of npx, Nx or the terminal count as one request. The surviving ancestors forward
 * that exit as SIGTERM and SIGHUP, seconds later on a busy host.
 */
const SAME_HANGUP_MS = 10_000;

/**
 * Listens for requests to stop a run: the stop signals, and the exit of npx or Nx, which leave their children running when
 * they are killed.
 *
 * @returns A function that stops listening.
 */
export function onStopRequests(handlers: StopHandlers, sources: StopSources = {}): () => void {
  const { process: emitter = process, tree = hostProcessTree(), ignoresHangup = IGNORES_HANGUP } = sources;
  const { nowMs = () => performance.now(), intervalMs = 1_000, isScheduled = false } = sources;
  let requests = 0;
  let lastMs = -Infinity;
  let isParentGone = false;
  let ignoredHangupMs = -Infinity;
  let ancestors = ancestorsOf(tree, emitter.ppid);
  // Nx signals this process again once its workers have exited, which is while it writes the report.
  let repeatsSigterm = isScheduled || ancestors.some(isNx);
  const exitedAncestor = (): Ancestor | undefined => ancestors.find((ancestor) => !tree.isAlive(ancestor));
  const onSignal = (signal: NodeJS.Signals): void => {
    if (signal === 'SIGHUP' && ignoresHangup) {
      ignoredHangupMs = nowMs();
      return;
    }
    // SIGTERM follows a scheduler's notice of preemption.
    repeatsSigterm ||= signal === 'SIGUSR1' || signal === 'SIGUSR2';
    const sinceMs = nowMs() - lastMs;
    isParentGone ||= signal === 'SIGHUP' || exitedAncestor() !== undefined;
    const isCtrlC = signal === 'SIGINT';
    const isSameRequest = sinceMs < (isParentGone && !isCtrlC ? SAME_HANGUP_MS : SAME_PRESS_MS);
    const isRepeated = repeatsSigterm && requests > 0 && !isCtrlC;
    lastMs = nowMs();
    if (isSameRequest || isRepeated) return;
    requests++;
    if (requests === 1) handlers.first(isCtrlC ? 'interrupted' : `received ${signal}`);
    else handlers.second();
  };
  STOP_SIGNALS.forEach((signal) => emitter.on(signal, onSignal));
  let endedBefore: Ancestor | undefined;
  const watch = setInterval(() => {
    // npx dies of a hang-up even under `nohup`.
    if (nowMs() - ignoredHangupMs < SAME_HANGUP_MS) ancestors = ancestors.filter((ancestor) => tree.isAlive(ancestor));
    const ended = exitedAncestor();
    if (ended === undefined) return;
    // The ancestor may have died of a hang-up that has yet to reach this process, so its exit counts at the next look.
    if (ended !== endedBefore) {
      endedBefore = ended;
      return;
    }
    clearInterval(watch);
    isParentGone = true;
    // An ancestor that exits because of the same Ctrl-C is not a second request.
    if (requests === 0) {
      requests++;
      lastMs = nowMs();
      handlers.first(`${ended.name}, which started this run, has ended`);
    }
  }, intervalMs).unref();
  return () => {
    clearInterval(watch);
    STOP_SIGNALS.forEach((signal) => emitter.off(signal, onSignal));
  };
}

/** Returns whether a stop's reason is a closed terminal, which nobody means as a request to stop. */
export function isHangup(reason: unknown): boolean {
  return String(reason).endsWith('received SIGHUP');
}

/** Exits when the npx or Nx that started this process has been killed. Only Windows needs that, where no signal is passed on. */
export function exitWithRunner(): void {
  if (HAS_SIGNALS) return;
  const tree = hostProcessTree();
  const ancestors = ancestorsOf(tree, process.ppid);
  const watch = setInterval(() => {
    if (ancestors.some((ancestor) => !tree.isAlive(ancestor))) process.exit(EXIT.INTERRUPTED);
  }, 1_000).unref();
  // Ctrl-C may end the runner too, while this process stops in order.
  process.once('SIGINT', () => clearInterval(watch));
}
