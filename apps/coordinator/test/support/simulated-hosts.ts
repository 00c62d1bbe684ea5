// Hosts, tasks and ssh connections for the launcher's decisions, one second at a time. The launchers and the rules for
// restarts are the real ones. A task does what test/cluster sees real tasks do.
import type { Offer } from '../../src/cluster/job/offer.ts';
import { decide } from '../../src/cluster/launchers/ssh/decide.ts';
import {
  initialLauncher,
  type LauncherEffect,
  type LauncherEvent,
  type LauncherState,
} from '../../src/cluster/launchers/ssh/launcher-state.ts';
import type { TaskRole, TaskState } from '../../src/cluster/launchers/ssh/messages.ts';
import type { JobStatus, StopRequest } from '../../src/cluster/run-folder/status-file.ts';
import { cancelsEarlierJob, claimOf, hasWhatItNeeds } from '../../src/cluster/status/restart-rules.ts';
import type { RunFacts } from '../../src/cluster/status/run-facts.ts';

type Untimed<Event> = Event extends unknown ? Omit<Event, 'nowMs'> : never;

const CHECKPOINT_STEPS = 50;
const START_S = 3;
const RENDEZVOUS_TIMEOUT_S = 600;
const WORKER_WAIT_S = 60;

/** The seconds until which a host has each fault. */
export interface Host {
  downUntil: number;
  cutUntil: number;
  refusesUntil: number;
  lacksDataUntil: number;
  isFullUntil: number;
}

interface RunFolder {
  readonly rank: number;
  savedStep: number;
  status: Pick<JobStatus, 'job' | 'phase' | 'startedAt'>;
  stopRequest: StopRequest | null;
}

interface Task {
  readonly role: TaskRole;
  readonly number: number;
  readonly startedS: number;
  state: TaskState;
  hasJoined: boolean;
}

export interface Job {
  readonly id: string;
  readonly typedS: number;
  readonly resume: string | undefined;
  runDir: string | undefined;
  launcher: LauncherState;
  /** The launcher's clock stands still while it sleeps. */
  clockMs: number;
  asleepUntil: number;
  readonly inbox: Untimed<LauncherEvent>[];
  readonly isConnected: boolean[];
  readonly tasks: (Task | undefined)[];
  readonly hasStopFile: boolean[];
  coordinator: { readonly rank: number; readonly folder: string; step: number; stalledS: number } | null;
  exitCode: number | null;
  /** These record what has truly happened, for the invariants. */
  wasAsked: boolean;
  hasOpened: boolean;
  hasTrained: boolean;
  hadCheckpoint: boolean;
}

export interface ClusterShape {
  readonly numHosts: number;
  /** Whether the job cannot train without any of its hosts, because of --min-workers. */
  readonly needsAll: boolean;
  readonly totalSteps: number;
}

export class SimulatedCluster {
  nowS = 0;
  isFinished = false;
  readonly hosts: Host[];
  readonly jobs: Job[] = [];
  readonly folders = new Map<string, RunFolder>();
  /** The jobs that have trained a step in the last second. */
  training: Job[] = [];
  /** The jobs that have trained from step 0 although they had a checkpoint. */
  readonly begunAnew: Job[] = [];
  readonly #shape: ClusterShape;

  constructor(shape: ClusterShape) {
    this.#shape = shape;
    this.hosts = Array.from({ length: shape.numHosts }, () => ({
      downUntil: 0,
      cutUntil: 0,
      refusesUntil: 0,
      lacksDataUntil: 0,
      isFullUntil: 0,
    }));
  }

  launch(runDir: string | undefined, resume?: string): void {
    const targets = this.hosts.map((_, rank) => `host${rank}`);
    this.jobs.push({
      id: `job${this.jobs.length}`,
      typedS: this.nowS,
      resume,
      runDir,
      launcher: initialLauncher(targets, runDir !== undefined),
      clockMs: 0,
      asleepUntil: 0,
      inbox: [],
      isConnected: targets.map(() => false),
      tasks: targets.map(() => undefined),
      hasStopFile: targets.map(() => false),
      coordinator: null,
      exitCode: null,
      wasAsked: false,
      hasOpened: false,
      hasTrained: false,
      hadCheckpoint: false,
    });
  }

  /** Sends SIGTERM to a host's tasks. */
  preempt(rank: number): void {
    for (const job of this.jobs.filter((one) => isAlive(one.tasks[rank]))) {
      const endsJob = job.coordinator !== null && (job.coordinator.rank === rank || this.#shape.needsAll);
      if (endsJob) this.#endJob(job, 75, 'preempted');
      else exit(job.tasks[rank], 75);
    }
  }

  kill(rank: number): void {
    for (const job of this.jobs) {
      exit(job.tasks[rank], null);
      if (job.coordinator?.rank === rank) job.coordinator = null;
    }
  }

  disconnect(rank: number): void {
    for (const job of this.jobs.filter(({ isConnected }) => isConnected[rank])) {
      job.isConnected[rank] = false;
      job.inbox.push({ kind: 'disconnected', rank, why: { cause: 'lost', code: 255, text: '' } });
    }
  }

  /** Empties a host's disk, with its runs and its records of tasks. */
  wipe(rank: number): void {
    for (const [name, folder] of this.folders) if (folder.rank === rank) this.folders.delete(name);
    for (const job of this.jobs) {
      const [task, known] = [job.tasks[rank], job.launcher.hosts[rank]?.task];
      job.hasStopFile[rank] = false;
      if (task !== undefined && known?.end === undefined)
        task.state = { ...known, isIncomplete: true, end: { code: null } };
    }
  }

  advance(): void {
    this.nowS++;
    this.training = [];
    for (const job of this.jobs) {
      this.#runTasks(job);
      if (job.exitCode === null && this.nowS >= job.asleepUntil) this.#runLauncher(job);
    }
  }

  #runLauncher(job: Job): void {
    job.clockMs += 1_000;
    job.tasks.forEach((task, rank) => void (task !== undefined && job.isConnected[rank] && this.#report(job, rank)));
    job.inbox.push({ kind: 'tick' });
    for (const event of job.inbox.splice(0)) {
      const { state, effects } = decide(job.launcher, { ...event, nowMs: job.clockMs });
      job.launcher = state;
      effects.forEach((effect) => this.#perform(job, effect));
    }
  }

  #report(job: Job, rank: number): void {
    const { number, state } = job.tasks[rank] as Task;
    const task = job.hasStopFile[rank] ? { ...state, stopReason: 'asked' } : state;
    if (task !== job.launcher.hosts[rank]?.task) job.inbox.push({ kind: 'reported', rank, number, task });
  }

  #perform(job: Job, effect: LauncherEffect): void {
    if (effect.kind === 'exit') job.exitCode = effect.code;
    if (effect.kind === 'attempt') job.runDir ??= effect.runDir;
    if (!('rank' in effect)) return;
    const { rank } = effect;
    const host = this.hosts[rank] as Host;
    if (effect.kind === 'connect') {
      const isAway = this.nowS < Math.max(host.downUntil, host.cutUntil);
      job.isConnected[rank] = !isAway && this.nowS >= host.refusesUntil;
      if (job.isConnected[rank] && job.tasks[rank] !== undefined) this.#report(job, rank);
      const why = { cause: isAway ? 'lost' : 'refused', code: 255, text: '' } as const;
      job.inbox.push(job.isConnected[rank] ? { kind: 'connected', rank } : { kind: 'disconnected', rank, why });
    }
    if (effect.kind === 'start') {
      if (isAlive(job.tasks[rank])) throw new Error(`${job.id} starts a second task on host ${rank}`);
      const { role, number } = effect;
      job.tasks[rank] = { role, number, startedS: this.nowS, state: { leader: role.leader }, hasJoined: false };
      if (!job.isConnected[rank]) exit(job.tasks[rank], 75);
      else if (this.nowS < host.isFullUntil) exit(job.tasks[rank], 1);
    }
    if (effect.kind === 'order' && job.isConnected[rank]) {
      if (effect.order.kind === 'stop') job.hasStopFile[rank] = true;
      else if (job.coordinator?.rank === rank) throw new Error(`${job.id} kills its coordinator`);
      else exit(job.tasks[rank], null);
    }
  }

  #runTasks(job: Job): void {
    const ageOf = (task: Task): number => this.nowS - task.startedS;
    job.tasks.forEach((task, rank) => {
      if (!isAlive(task) || (task.hasJoined && job.coordinator !== null)) return;
      if (task.hasJoined) return exit(task, 75);
      if (job.hasStopFile[rank]) return exit(task, rank === 0 ? 0 : 75);
      if (ageOf(task) === 1) this.#checkClaim(job, rank);
      if (ageOf(task) > RENDEZVOUS_TIMEOUT_S) return exit(task, 1);
      if (!isAlive(task) || ageOf(task) < START_S || job.coordinator === null || !ranksOf(job).includes(rank)) return;
      if (this.#lacksData(rank)) exit(task, 1);
      else task.hasJoined = true;
    });
    const isWaiting = (task: Task | undefined): boolean => isAlive(task) && !task.hasJoined && ageOf(task) >= START_S;
    if (job.coordinator !== null) this.#train(job, job.coordinator);
    else if (ranksOf(job).every((rank) => isWaiting(job.tasks[rank]))) this.#openRun(job);
  }

  #lacksData(rank: number): boolean {
    return this.nowS < (this.hosts[rank] as Host).lacksDataUntil;
  }

  #factsOf(name: string | undefined, rank: number): RunFacts | null {
    const folder = this.folders.get(name ?? '');
    if (folder?.rank !== rank) return null;
    const isProcessAlive = this.jobs.some(({ id, coordinator }) => id === folder.status.job && coordinator !== null);
    const stopRequest = folder.stopRequest?.job === folder.status.job ? folder.stopRequest : null;
    const launcher = { startedAt: timeOf(this.jobs.find(({ id }) => id === folder.status.job)?.typedS ?? 0) };
    return { status: { ...folder.status, launcher }, stopRequest, isProcessAlive, ageMs: 0 } as RunFacts;
  }

  /** Returns whether the task goes on. */
  #checkClaim(job: Job, rank: number): boolean {
    const task = job.tasks[rank] as Task;
    const { kind } = task.role.hadRun ? claimOf(job.id, this.#factsOf(job.runDir, rank)) : { kind: 'free' };
    if (kind === 'free') return true;
    task.state = { ...task.state, ...(kind === 'stopped' ? { stopReason: 'asked' } : { isSuperseded: true }) };
    exit(task, kind === 'superseded' ? 2 : rank === 0 ? 0 : 75);
    return false;
  }

  #openRun(job: Job): void {
    const [own, resumed] = [this.folders.get(job.runDir ?? ''), this.folders.get(job.resume ?? '')];
    const source = [own, resumed].find((folder) => folder !== undefined && folder.savedStep >= 0);
    const ranks = ranksOf(job);
    const tasks = ranks.map((at) => job.tasks[at] as Task);
    const rank = source?.rank ?? (ranks[0] as number);
    const leader = job.tasks[rank] as Task;
    const failAll = (code: number): void => tasks.forEach((task) => exit(task, code));
    for (const task of tasks) [task.state, task.hasJoined] = [{ ...task.state, leader: { rank, host: '' } }, true];
    if (own !== undefined && source === own) leader.state = { ...leader.state, savedStep: own.savedStep };
    if (ranks.some((at) => this.#lacksData(at))) return failAll(this.#lacksData(rank) ? 2 : 1);
    if (!this.#checkClaim(job, rank)) return;
    const isLocked = this.jobs.some(({ coordinator }) => coordinator?.folder === job.runDir);
    if (isLocked) return failAll(2);
    const found = own === undefined ? 'nothing' : source === own ? 'checkpoint' : 'folder';
    if (!hasWhatItNeeds(leader.role.needs, found)) return failAll(1);
    if (job.resume !== undefined && source === undefined) return failAll(2);

    const name = job.runDir ?? `${job.id}-${this.nowS}`;
    const step = source?.savedStep ?? 0;
    if (step === 0 && job.hadCheckpoint) this.begunAnew.push(job);
    const status = { job: job.id, phase: 'training', startedAt: timeOf(this.nowS) };
    this.folders.set(name, { rank, savedStep: source?.savedStep ?? -1, status, stopRequest: own?.stopRequest ?? null });
    if (resumed !== undefined && source !== own) this.#cancelEarlierJob(job, resumed, name);
    job.coordinator = { rank, folder: name, step, stalledS: 0 };
    const shares = ranks.map((at) => ({ offer: { rank: at } as Offer, numWorkers: 1, address: '' }));
    const limits = { minWorkers: this.#shape.needsAll ? this.hosts.length : 1, waitMs: 1_000 * WORKER_WAIT_S };
    leader.state = { ...leader.state, runDir: name, hasTrained: true, shares, limits };
    job.hasOpened = job.hasTrained = true;
    job.hadCheckpoint ||= step > 0;
  }

  #cancelEarlierJob(job: Job, resumed: RunFolder, resumedIn: string): void {
    if (!cancelsEarlierJob(this.#factsOf(job.resume, resumed.rank) as RunFacts, timeOf(job.typedS))) return;
    resumed.stopRequest = { job: resumed.status.job, reason: 'resumed', resumedIn };
    // The user's resume is a request to the earlier job.
    for (const earlier of this.jobs) earlier.wasAsked ||= earlier.id === resumed.status.job;
  }

  #train(job: Job, coordinator: NonNullable<Job['coordinator']>): void {
    const folder = this.folders.get(coordinator.folder) as RunFolder;
    const members = job.tasks.filter((task) => isAlive(task) && task.hasJoined);
    const hasStopFile = job.tasks.some((task, rank) => members.includes(task) && job.hasStopFile[rank]);
    if (hasStopFile || folder.stopRequest?.job === job.id) return this.#endJob(job, 0, 'stopped');
    if (this.#shape.needsAll && members.length < this.hosts.length) {
      if (++coordinator.stalledS > WORKER_WAIT_S) this.#endJob(job, 1, 'failed');
      return;
    }
    coordinator.stalledS = 0;
    this.training.push(job);
    if (++coordinator.step % CHECKPOINT_STEPS === 0) this.#save(job);
    if (coordinator.step < this.#shape.totalSteps) return;
    this.isFinished = true;
    this.#endJob(job, 0, 'complete');
  }

  #save(job: Job): void {
    const { rank, folder, step } = job.coordinator as NonNullable<Job['coordinator']>;
    const task = job.tasks[rank] as Task;
    if (step === 0) return;
    (this.folders.get(folder) as RunFolder).savedStep = step;
    task.state = { ...task.state, savedStep: step };
    job.hadCheckpoint = true;
  }

  #endJob(job: Job, code: number, phase: string): void {
    const { rank, folder: name } = job.coordinator as NonNullable<Job['coordinator']>;
    const folder = this.folders.get(name) as RunFolder;
    if (phase !== 'failed') this.#save(job);
    folder.status = { ...folder.status, phase };
    job.coordinator = null;
    job.tasks.forEach((task, at) => {
      if (!isAlive(task) || !task.hasJoined) return;
      if (at !== rank && phase !== 'failed') task.state = { ...task.state, coordinatorCode: code };
      exit(task, code);
    });
  }
}

/** Returns the ranks whose tasks have the secret of the current attempt. */
function ranksOf({ launcher }: Job): number[] {
  return launcher.hosts.flatMap(({ isLeftOut }, rank) => (isLeftOut ? [] : [rank]));
}

export function isAlive(task: Task | undefined): task is Task {
  return task !== undefined && task.state.end === undefined;
}

function exit(task: Task | undefined, code: number | null): void {
  if (isAlive(task)) task.state = { ...task.state, end: { code } };
}

function timeOf(seconds: number): string {
  return new Date(1000 * seconds).toISOString();
}
