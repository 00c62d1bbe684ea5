// These pure functions decide what `circlet status` says about a run.
import { commandLine, duration, EXIT, quotedPath } from '@circlet/common';
import { resumeLine } from '../membership/describe.ts';
import { EARLY_STOP, hasStoppedEarly } from '../output/report.ts';
import { ifMeasured, type StepTime } from '../run-folder/step-time.ts';
import { LOG_FILE } from '../run-folder/file-names.ts';
import { type JobStatus, SILENCE_MS } from '../run-folder/status-file.ts';
import { processName, type RunFacts } from './run-facts.ts';

export type RunCondition = 'training' | 'waiting' | 'finished' | 'stopped' | 'failed' | 'silent';

/** A run as this machine sees it. */
export interface RunView {
  /** The run's folder or `s3://` URL. */
  readonly run: string;
  /** It is null if only a launcher knows of the run. */
  readonly facts: RunFacts | null;
  /** The ssh target that has the run's folder, if this machine does not. */
  readonly remoteHost?: string | undefined;
  /** Why that host cannot be asked. `facts` are then the last that the launcher has heard. */
  readonly unreachable?: string | undefined;
  /** The launcher on this machine that has started the run's current job. */
  readonly launcher?: LocalLauncher | undefined;
}

export interface LocalLauncher {
  readonly job: string;
  /** Whether its process runs, and is not suspended. */
  readonly isActive: boolean;
  /** What it waits for before the job can train, in a sentence. */
  readonly waitsFor: string | null;
  /** It is null until the launcher has exited by itself. */
  readonly exit: { readonly code: number; readonly reason: string } | null;
  readonly logFile: string;
}

/** What `circlet status --json` prints. A field is null where it is unknown or does not apply. */
export interface RunSummary extends Pick<JobStatus, 'step' | 'totalSteps' | 'loss' | 'scores' | 'hosts'> {
  readonly run: string;
  readonly state: RunCondition;
  /** The state in sentences, with what cannot be known. */
  readonly detail: string;
  readonly imagesPerSecond: number | null;
  readonly secondsLeft: number | null;
  readonly recentImagesPerSecond: number | null;
  readonly recentSecondsLeft: number | null;
  readonly stepTime: StepTime | null;
  /** Says whether `stepTime` covers about the last minute, or the whole run. */
  readonly stepTimeSpan: 'recent' | 'all jobs';
  /** The number of workers that a running job lacks. */
  readonly missingWorkers: number | null;
  /** Why a running job cannot save its checkpoints or its model. */
  readonly saveFailure: string | null;
  readonly checkpoint: { readonly step: number; readonly path: string; readonly ageSeconds: number | null } | null;
  readonly coordinator: { readonly host: string; readonly pid: number } | null;
  readonly launcher: { readonly host: string; readonly pid: number; readonly isConnected: boolean | null } | null;
  readonly updatedAt: string | null;
  readonly dashboard: string | null;
  /** The command that follows the run's log, and the one that resumes the run. */
  readonly follow: string | null;
  readonly resume: string | null;
  /** Says where to run `resume`, if once on this machine is not enough. */
  readonly resumeHow: string | null;
}

type Verdict = readonly [state: RunCondition, detail: string];

const LAST_PHASES = ['complete', 'stopped', 'failed', 'preempted'];

/** Kubernetes replaces a pod within ten minutes, if it has a node. `CircletRunEvicted` waits for the same time. */
const EVICTION_MS = 900_000;

const LIVE_PHASES: Readonly<Record<string, Verdict>> = {
  rendezvous: ['waiting', 'The job waits for all of its tasks to connect to task 0.'],
  waiting: ['waiting', 'The run has too few workers, and waits for more to join.'],
  starting: ['waiting', 'The workers are loading the model and connecting to each other.'],
  stalled: ['waiting', 'No step has ended for an unusually long time. The log names the worker that is late.'],
  compiling: ['training', 'The workers are compiling the training step.'],
  training: ['training', ''],
  validating: ['training', 'The workers are evaluating the model.'],
  stopping: ['training', 'The job is saving a checkpoint, and then exits.'],
  finishing: ['training', 'The last step is over, and the job is writing its last files.'],
};

/** Returns whether the job that has written the status is still at work. */
export function isLive(facts: RunFacts | null): boolean {
  if (facts?.status == null || LAST_PHASES.includes(facts.status.phase)) return false;
  return facts.copyOf === undefined && facts.isProcessAlive !== false && facts.ageMs < SILENCE_MS;
}

export function summarize(view: RunView): RunSummary {
  const { run, facts } = view;
  const { status = null, checkpoint = null } = facts ?? {};
  const [state, detail] = verdictOf(view);
  const isActive = state === 'training' || state === 'waiting';
  const canResume = !isActive && state !== 'finished';
  const ageSeconds = checkpoint?.ageMs == null ? null : Math.max(0, Math.round(checkpoint.ageMs / 1000));
  const { coordinator, launcher } = status ?? {};
  const isHearsay = view.unreachable !== undefined && facts !== null;
  const saveFailure = isActive && isLive(facts) ? (status?.saveFailure ?? null) : null;
  const saving = saveFailure === null ? '' : ` Saving fails: ${saveFailure.replace(/\.$/, '')}.`;
  const resume = canResume && checkpoint !== null ? (status?.resumeCommand ?? defaultResume()) : null;
  return {
    run,
    state,
    detail: `${(detail.trim() + saving).trim()}${isHearsay ? ' The figures are the last that the launcher has heard.' : ''}`,
    step: status?.step ?? facts?.recordedEnd?.step ?? checkpoint?.step ?? null,
    totalSteps: status?.totalSteps ?? null,
    loss: status?.loss ?? null,
    imagesPerSecond: state === 'training' ? (status?.imagesPerSecond ?? null) : null,
    secondsLeft: state === 'training' ? (status?.secondsLeft ?? null) : null,
    recentImagesPerSecond: state === 'training' ? (status?.recentImagesPerSecond ?? null) : null,
    recentSecondsLeft: state === 'training' ? (status?.recentSecondsLeft ?? null) : null,
    stepTime: ifMeasured(status?.stepTime ?? undefined),
    stepTimeSpan: status?.stepTimeSpan ?? (isActive ? 'recent' : 'all jobs'),
    scores: status?.scores ?? [],
    hosts: status?.hosts ?? [],
    missingWorkers: isActive && isLive(facts) ? (status?.workers?.missing ?? null) : null,
    saveFailure,
    checkpoint: checkpoint && { step: checkpoint.step, path: `${run}/${checkpoint.name}`, ageSeconds },
    coordinator: coordinator === undefined ? null : { host: coordinator.host, pid: coordinator.pid },
    launcher: launcher == null ? null : { host: launcher.host, pid: launcher.pid, isConnected: hasLauncher(view) },
    updatedAt: status?.updatedAt ?? null,
    dashboard: isActive && isLive(facts) && !isHearsay ? (status?.dashboard ?? null) : null,
    follow: isActive || state === 'silent' ? followCommand(view) : null,
    resume: resume && resumeLine(run, resume),
    resumeHow: resume?.how ?? null,
  };
}

function verdictOf(view: RunView): Verdict {
  const { facts, launcher, unreachable, remoteHost } = view;
  if (unreachable !== undefined) {
    const cannotAsk = `${remoteHost} cannot be reached (${unreachable})`;
    if (launcher?.isActive === true && launcher.waitsFor !== null) {
      return ['waiting', `No job is training, and ${cannotAsk}. ${launcher.waitsFor}`];
    }
    const unknownResume = `${cannotAsk}, so it is unknown whether another job has resumed the run there.`;
    if (facts?.status != null && LAST_PHASES.includes(facts.status.phase)) {
      const [state, detail] = verdictOfEndedJob(view, facts, facts.status);
      return [state, `${detail} ${unknownResume}`];
    }
    if (launcher?.exit?.code === 0) return ['stopped', `${launcher.exit.reason} ${unknownResume}`];
    return ['silent', `${cannotAsk}, so it is unknown whether the run still trains. ${restartOutlook(view)}`];
  }
  if (facts?.copyOf !== undefined && facts.status?.phase !== 'complete') {
    return ['stopped', `This folder is a copy of ${facts.copyOf}, and no job trains in it.`];
  }
  if (facts?.lock?.isOfStatus === false) {
    return [
      'waiting',
      `The run is locked by ${facts.lock.holder}, which has written no status. That job is starting, or an earlier release of Circlet runs it.`,
    ];
  }
  if (facts?.status != null && isLive(facts)) return verdictOfLiveJob(view, facts.status);
  if (launcher !== undefined && launcher.job !== facts?.status?.job) return verdictOfLauncher(launcher);
  if (facts?.status != null) return verdictOfEndedJob(view, facts, facts.status);
  const unknown = 'The run has no readable status.json, so its speed, scores and hosts are unknown.';
  const end = facts?.recordedEnd ?? null;
  if (end === null) return ['silent', `No job is running, and the last one has not recorded its end. ${unknown}`];
  return [end.phase === 'complete' ? 'finished' : end.phase, `${sentence(end.reason)} ${unknown}`];
}

function verdictOfLiveJob(view: RunView, { phase, step, workers }: JobStatus): Verdict {
  const unknown = `The job reports the state '${phase}', which this release of Circlet does not know.`;
  const [state, detail] = LIVE_PHASES[phase] ?? ['waiting', unknown];
  const { wanted = 0, missing = 0 } = workers ?? {};
  const isShort =
    missing > 0 && (step !== null || phase === 'starting') && phase !== 'stopping' && phase !== 'finishing';
  const sentences = [
    detail,
    isShort ? `${missing} of the run’s ${wanted} workers ${missing === 1 ? 'is' : 'are'} missing.` : '',
    hasLauncher(view) === false ? restartOutlook(view) : '',
  ];
  return [state, sentences.filter((text) => text !== '').join(' ')];
}

/** Describes a job of which the run's folder says nothing, because it has not opened that folder or has left none. */
function verdictOfLauncher({ isActive, waitsFor, exit, logFile }: LocalLauncher): Verdict {
  if (isActive) return ['waiting', waitsFor ?? 'The launcher is starting the job on its hosts.'];
  if (exit === null) return ['silent', `The launcher is gone or suspended. ${logFile} has its last messages.`];
  return [
    exit.code === EXIT.OK || exit.code === EXIT.INTERRUPTED ? 'stopped' : 'failed',
    `${exit.reason} The job has left no run. The launcher’s log is ${logFile}.`,
  ];
}

/** Only Kubernetes knows whether it will start an evicted job again, so the time since the eviction must tell. */
function verdictOfEviction({ stopRequest, ageMs }: RunFacts, { reason }: JobStatus): Verdict {
  const what = `The job has saved and exited, because a pod was evicted or deleted (${reason})`;
  if (stopRequest !== null) return ['stopped', `${what}. It has been asked to stop since.`];
  if (ageMs < EVICTION_MS) return ['waiting', `${what}. Kubernetes starts it again unless its Job was deleted.`];
  return ['failed', `${what}, and has not started again for ${duration(ageMs / 1000)}. Check its pods with kubectl.`];
}

function verdictOfEndedJob(view: RunView, facts: RunFacts, status: JobStatus): Verdict {
  const { phase, reason, coordinator } = status;
  const { stopRequest, isProcessAlive, ageMs } = facts;
  if (hasStoppedEarly(phase === 'complete', status.step, status.totalSteps)) return ['finished', EARLY_STOP];
  if (phase === 'complete' || facts.recordedEnd?.phase === 'complete') return ['finished', ''];
  if (stopRequest?.resumedIn !== undefined)
    return ['stopped', `Another job has resumed it in ${stopRequest.resumedIn}.`];
  if (phase === 'stopped') {
    const requeue = 'A scheduler may start it again, which only the scheduler knows.';
    return ['stopped', `The job has stopped (${reason ?? 'on request'}). ${status.mayBeRequeued ? requeue : ''}`];
  }
  if (phase === 'preempted' && status.launcher === null) return verdictOfEviction(facts, status);
  const name = `The coordinator (${processName(coordinator)})`;
  const hasEnded = LAST_PHASES.includes(phase) || isProcessAlive === false;
  if (!hasEnded) {
    const why =
      isProcessAlive === true
        ? 'Its process exists, so it is suspended or cannot write to the disk.'
        : `It is unknown whether its process still exists. If this folder is a copy, look at ${status.folder} on that host.`;
    return ['silent', `${name} has written no status for ${duration(ageMs / 1000)}. ${why} ${restartOutlook(view)}`];
  }
  let what = `${name} is gone, and has not recorded why. It was killed, its host went down, or its disk is full.`;
  if (phase === 'preempted') what = `The job was preempted (${reason}).`;
  if (phase === 'failed') what = `The job has failed: ${reason}`.replace(/\.?$/, '.');
  const hasFailedToStop =
    status.isAskedToStop === true || (stopRequest !== null && view.launcher?.exit?.code === EXIT.FAILURE);
  if (status.launcher !== null && hasFailedToStop && phase !== 'preempted' && facts.recordedEnd?.phase !== 'stopped')
    return ['failed', `${what} It is not restarted, because it was asked to stop.`];
  if (status.launcher !== null && (stopRequest !== null || view.launcher?.exit?.code === 0))
    return ['stopped', `${what} A stop has cancelled its restart.`];
  if (hasLauncher(view) === true) return ['waiting', `${what} ${view.launcher?.waitsFor ?? restartOutlook(view)}`];
  return [LAST_PHASES.includes(phase) ? 'failed' : 'silent', `${what} ${restartOutlook(view)}`];
}

function hasLauncher({ facts, launcher, unreachable }: RunView): boolean | null {
  if (!isLive(facts) || unreachable !== undefined) return launcher?.isActive ?? facts?.hasLauncher ?? null;
  // A launcher that runs but cannot log in to a live job's host repairs nothing.
  return launcher?.isActive === false ? false : (facts?.hasLauncher ?? facts?.status?.hasLauncher ?? null);
}

/** Says whether a job on `--hosts` is restarted after a failure. It is empty for any other job. */
function restartOutlook(view: RunView): string {
  const launcher = view.facts?.status?.launcher;
  if (launcher == null && view.launcher === undefined) return '';
  const name = launcher == null ? 'The launcher' : `The launcher (${processName(launcher)})`;
  const isThere = hasLauncher(view);
  if (isThere === true) return `${name} restarts the job once its tasks have ended.`;
  if (view.launcher?.exit != null) return `${name} has exited, so nothing restarts the job.`;
  if (isThere === false) return `${name} is gone, asleep or disconnected, so nothing restarts the job or its tasks.`;
  return `${name} restarts the job if it still runs, which cannot be told from this machine.`;
}

function followCommand({ run, facts, remoteHost, launcher }: RunView): string | null {
  if (facts?.status == null || facts.status.phase === 'rendezvous')
    return launcher === undefined ? null : `tail -f ${quotedPath(launcher.logFile)}`;
  const { folder, coordinator } = facts.status;
  const isInBucket = facts.status.url !== null;
  const host = remoteHost ?? (isInBucket && facts.isProcessAlive === null ? coordinator.host : undefined);
  const tail = `tail -f ${quotedPath(`${isInBucket ? folder : run}/${LOG_FILE}`)}`;
  // The remote shell splits the words again, so quotes need quotes.
  return host === undefined ? tail : `ssh ${host} ${/["']/.test(tail) ? quotedPath(tail) : tail}`;
}

/** A run of an earlier release has not recorded the flags that say where it ran. */
function defaultResume(): NonNullable<JobStatus['resumeCommand']> {
  return { line: commandLine('launch'), isInPlace: false };
}

function sentence(text: string | null): string {
  return text === null ? '' : `${text.charAt(0).toUpperCase()}${text.slice(1)}${/[.!?]$/.test(text) ? '' : '.'}`;
}
