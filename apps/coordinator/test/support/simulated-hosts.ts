// Hosts, tasks and ssh connections for the launcher's decisions, one second at a time. The launchers and the rules for
// restarts are the real ones. A task does what test/cluster sees real tasks do.
import type { Offer } from '../../src/cluster/job/offer.ts';
import { decide } from '../../src/cluster/launchers/ssh/decide.ts';
import {
  initialLauncher,
  type LauncherEffect,
  type LauncherEvent,
  type LauncherState,
  leaderOf,
} from '../../src/cluster/launchers/ssh/launcher-state.ts';
import { FORCE, type TaskRole, type TaskState } from '../../src/cluster/launchers/ssh/messages.ts';
import type { JobStatus, StopRequest } from '../../src/cluster/run-folder/status-file.ts';
import { cancelsEarlierJob, claimOf, hasWhatItNeeds, isIdleRunOf } from '../../src/cluster/status/restart-rules.ts';
import type { RunFacts } from '../../src/cluster/status/run-facts.ts';

type Untimed<Event> = Event extends unknown ? Omit<Event, 'nowMs'> : never;

const CHECKPOINT_STEPS = 50;
const START_S = 3;
const RENDEZVOUS_TIMEOUT_S = 600;
const WORKER_WAIT_S = 60;
const TASK_TIMEOUT_S = 30;
const LOCK_TIMEOUT_S = 10;
const PING_S = 2;

/** The seconds until which a host has each fault. */
export interface Host {
  downUntil: number;
  cutUntil: number;
  /** It reaches neither the launcher nor the other hosts, but still its disks. */
  isolatedUntil: number;
  /** Its processes stand still, as in a virtual machine that is paused. */
  frozenUntil: number;
  /** A login works, but Circlet does not start. */
  isBrokenUntil: number;
  refusesUntil: number;
  lacksDataUntil: number;
  isFullUntil: number;
}

interface RunFolder {
  readonly rank: number;
  savedStep: number;
  status: Pick<JobStatus, 'job' | 'phase' | 'startedAt'>;
  stopRequest: StopRequest | null;
  /** The last coordinator that has taken the lock. */
  writer?: Coordinator;
}

interface Coordinator {
  readonly rank: number;
  readonly attempt: number;
  readonly folder: string;
  step: number;
  stalledS: number;
  /** When it last wrote its status and its lock, and the longest time for which it has not. */
  wroteS: number;
  longestSilenceS: number;
}

interface Task {
  readonly role: TaskRole;
  readonly number: number;
  readonly attempt: number;
  readonly startedS: number;
  state: TaskState;
  hasJoined: boolean;
  cutOffS: number;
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
  readonly stopFiles: (string | undefined)[];
  /** One whose host the launcher has given up may still exist beside the current one. */
  readonly coordinators: Set<Coordinator>;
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
  /** Whether all hosts see the runs' folders. Otherwise each run is on the disk of one host. */
  readonly sharesDisk: boolean;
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
  /** The kinds of the launchers' events and effects, and the rare situations, that have occurred. */
  readonly seen = new Set<string>();
  readonly #shape: ClusterShape;

  constructor(shape: ClusterShape) {
    this.#shape = shape;
    this.hosts = Array.from({ length: shape.numHosts }, () => ({
      downUntil: 0,
      cutUntil: 0,
      isolatedUntil: 0,
      frozenUntil: 0,
      isBrokenUntil: 0,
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
      stopFiles: targets.map(() => undefined),
      coordinators: new Set(),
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
      const coordinator = coordinatorOf(job, rank);
      const endsJob = coordinator?.rank === rank || (this.#shape.needsAll && this.#isMember(job, rank, coordinator));
      if (coordinator !== undefined && endsJob) this.#endJob(job, coordinator, 75, 'preempted');
      else exit(job.tasks[rank], 75);
    }
  }

  kill(rank: number): void {
    for (const job of this.jobs) endTask(job, rank, null);
  }

  disconnect(rank: number): void {
    for (const job of this.jobs.filter(({ isConnected }) => isConnected[rank])) {
      job.isConnected[rank] = false;
      job.inbox.push({ kind: 'disconnected', rank, why: { cause: 'lost', code: 255, text: '' } });
    }
  }

  /** Empties a host's disk, with its runs and its records of tasks. */
  wipe(rank: number): void {
    for (const [name, folder] of this.folders)
      if (folder.rank === rank && !this.#shape.sharesDisk) this.folders.delete(name);
    for (const job of this.jobs) {
      const [task, known] = [job.tasks[rank], job.launcher.hosts[rank]?.task];
      job.stopFiles[rank] = undefined;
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
    if (this.nowS % PING_S === 0) this.#look(job);
    job.inbox.push({ kind: 'tick' });
    for (const event of job.inbox.splice(0)) {
      const { state, effects } = decide(job.launcher, { ...event, nowMs: job.clockMs });
      job.launcher = state;
      this.seen.add(`event ${event.kind}`);
      effects.forEach((effect) => this.#perform(job, effect));
    }
  }

  /** While the run's host is away, the other hosts tell whether they find the run without a live coordinator. */
  #look({ id, launcher, isConnected, inbox }: Job): void {
    const { run, hosts, savedStep } = launcher;
    if (run === null || [leaderOf(launcher), hosts[run.rank]].every((host) => host?.link === 'up')) return;
    hosts.forEach((_, rank) => {
      const seesIdleRun = isIdleRunOf(id, this.#factsOf(run.folder, rank), savedStep);
      if (isConnected[rank]) inbox.push({ kind: 'looked', rank, seesIdleRun });
    });
  }

  #report(job: Job, rank: number): void {
    const { number, state } = job.tasks[rank] as Task;
    const task = job.stopFiles[rank] === undefined ? state : { ...state, stopReason: job.stopFiles[rank] };
    if (task !== job.launcher.hosts[rank]?.task) job.inbox.push({ kind: 'reported', rank, number, task });
  }

  #perform(job: Job, effect: LauncherEffect): void {
    this.seen.add(`effect ${effect.kind}`);
    if (effect.kind === 'exit') job.exitCode = effect.code;
    if (effect.kind === 'attempt') {
      job.runDir ??= effect.runDir;
      for (const { longestSilenceS } of job.coordinators) {
        if (longestSilenceS < LOCK_TIMEOUT_S) throw new Error(`${job.id} gives up a coordinator that is at work`);
        this.seen.add('a coordinator given up');
      }
    }
    if (!('rank' in effect)) return;
    const { rank } = effect;
    const host = this.hosts[rank] as Host;
    if (effect.kind === 'connect') {
      const isAway = this.nowS < Math.max(host.downUntil, host.cutUntil) || this.#isIsolated(rank);
      const isRefused = this.nowS < host.refusesUntil;
      job.isConnected[rank] = !isAway && !isRefused && this.nowS >= host.isBrokenUntil;
      if (job.isConnected[rank] && job.tasks[rank] !== undefined) this.#report(job, rank);
      const why = { cause: isAway ? 'lost' : isRefused ? 'refused' : 'remote', code: 255, text: '' } as const;
      job.inbox.push(job.isConnected[rank] ? { kind: 'connected', rank } : { kind: 'disconnected', rank, why });
    }
    if (effect.kind === 'start') {
      if (isAlive(job.tasks[rank])) throw new Error(`${job.id} starts a second task on host ${rank}`);
      const { role, number } = effect;
      const [{ attempt }, state] = [job.launcher, { leader: role.leader }];
      job.tasks[rank] = { role, number, attempt, startedS: this.nowS, state, hasJoined: false, cutOffS: 0 };
      if (!job.isConnected[rank]) exit(job.tasks[rank], 75);
      else if (this.nowS < host.isFullUntil) exit(job.tasks[rank], 1);
    }
    if (effect.kind === 'order' && job.isConnected[rank]) {
      const coordinator = coordinatorOf(job, rank);
      const isCurrentCoordinator = coordinator?.rank === rank && coordinator.attempt === job.launcher.attempt;
      this.seen.add(`order ${effect.order.kind}`);
      if (effect.order.kind === 'stop') job.stopFiles[rank] = effect.order.reason;
      else if (isCurrentCoordinator) throw new Error(`${job.id} kills its coordinator`);
      else endTask(job, rank, null);
    }
  }

  #runTasks(job: Job): void {
    const ageOf = (task: Task): number => this.nowS - task.startedS;
    job.tasks.forEach((task, rank) => {
      if (!isAlive(task) || this.#isFrozen(rank)) return;
      if (job.stopFiles[rank] === FORCE) return endTask(job, rank, 130);
      const coordinator = coordinatorOf(job, rank);
      const isInTouch = coordinator !== undefined && this.#reaches(rank, coordinator.rank);
      if (task.hasJoined) {
        task.cutOffS = isInTouch ? 0 : task.cutOffS + 1;
        if (coordinator === undefined || task.cutOffS > TASK_TIMEOUT_S) exit(task, 75);
        return;
      }
      if (job.stopFiles[rank] !== undefined) return exit(task, rank === 0 ? 0 : 75);
      if (ageOf(task) === 1) this.#checkClaim(job, rank);
      if (ageOf(task) > RENDEZVOUS_TIMEOUT_S) return exit(task, 1);
      if (!isAlive(task) || ageOf(task) < START_S || !isInTouch) return;
      if (this.#lacksData(rank)) exit(task, 1);
      else task.hasJoined = true;
    });
    for (const coordinator of job.coordinators) this.#train(job, coordinator);
    const isWaiting = (rank: number, _at: number, [first = 0]: number[]): boolean => {
      const task = job.tasks[rank];
      const hasArrived = !this.#isFrozen(rank) && this.#reaches(rank, first);
      return isAlive(task) && !task.hasJoined && ageOf(task) >= START_S && hasArrived;
    };
    if (ranksOf(job).every(isWaiting)) this.#openRun(job);
  }

  #isFrozen(rank: number): boolean {
    return this.nowS < (this.hosts[rank] as Host).frozenUntil;
  }

  #isIsolated(rank: number): boolean {
    return this.#isFrozen(rank) || this.nowS < (this.hosts[rank] as Host).isolatedUntil;
  }

  #reaches(from: number, to: number): boolean {
    return from === to || !(this.#isIsolated(from) || this.#isIsolated(to));
  }

  #isMember(job: Job, rank: number, coordinator: Coordinator | undefined): boolean {
    const task = job.tasks[rank];
    const hasJoined = isAlive(task) && task.hasJoined && task.attempt === coordinator?.attempt;
    return hasJoined && this.#reaches(rank, coordinator.rank);
  }

  /** Returns what a host can tell of a folder's writer. It can look only for a process of its own. */
  #writerOf({ writer }: RunFolder, rank: number): { isProcessAlive: boolean | null; ageMs: number } {
    if (writer === undefined) return { isProcessAlive: false, ageMs: Infinity };
    const exists = this.jobs.some(({ coordinators }) => coordinators.has(writer));
    return { isProcessAlive: writer.rank === rank ? exists : null, ageMs: 1_000 * (this.nowS - writer.wroteS) };
  }

  #isLocked(folder: RunFolder | undefined, rank: number): boolean {
    if (folder === undefined) return false;
    const { isProcessAlive, ageMs } = this.#writerOf(folder, rank);
    // A new job waits to see whether the lock is still being touched.
    const isTouched =
      ageMs <= 1_000 && this.jobs.some(({ coordinators }) => coordinators.has(folder.writer as Coordinator));
    return isProcessAlive ?? isTouched;
  }

  #lacksData(rank: number): boolean {
    return this.nowS < (this.hosts[rank] as Host).lacksDataUntil;
  }

  #factsOf(name: string | undefined, rank: number): RunFacts | null {
    const folder = this.folders.get(name ?? '');
    if (folder === undefined || (folder.rank !== rank && !this.#shape.sharesDisk)) return null;
    const stopRequest = folder.stopRequest?.job === folder.status.job ? folder.stopRequest : null;
    const launcher = { startedAt: timeOf(this.jobs.find(({ id }) => id === folder.status.job)?.typedS ?? 0) };
    const checkpoint = { step: folder.savedStep };
    return {
      status: { ...folder.status, launcher },
      stopRequest,
      checkpoint,
      ...this.#writerOf(folder, rank),
    } as RunFacts;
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
    const ranks = ranksOf(job);
    const { sharesDisk } = this.#shape;
    const [own, resumed] = [job.runDir, job.resume]
      .map((name) => this.folders.get(name ?? ''))
      .map((folder) => (sharesDisk || ranks.includes(folder?.rank ?? -1) ? folder : undefined));
    const source = [own, resumed].find((folder) => folder !== undefined && folder.savedStep >= 0);
    const tasks = ranks.map((at) => job.tasks[at] as Task);
    const rank = (sharesDisk ? undefined : source?.rank) ?? (ranks[0] as number);
    const leader = job.tasks[rank] as Task;
    const failAll = (code: number): void => tasks.forEach((task) => exit(task, code));
    for (const task of tasks) [task.state, task.hasJoined] = [{ ...task.state, leader: { rank, host: '' } }, true];
    if (own !== undefined && source === own) leader.state = { ...leader.state, savedStep: own.savedStep };
    if (ranks.some((at) => this.#lacksData(at))) return failAll(this.#lacksData(rank) ? 2 : 1);
    if (!this.#checkClaim(job, rank)) return;
    if (this.#isLocked(own, rank)) return failAll(2);
    const found = own === undefined ? 'nothing' : source === own ? 'checkpoint' : 'folder';
    if (!hasWhatItNeeds(leader.role.needs, found)) return failAll(1);
    if (job.resume !== undefined && source === undefined) return failAll(2);

    const name = job.runDir ?? `${job.id}-${this.nowS}`;
    const step = source?.savedStep ?? 0;
    if (step === 0 && job.hadCheckpoint) this.begunAnew.push(job);
    const status = { job: job.id, phase: 'training', startedAt: timeOf(this.nowS) };
    const writer = {
      rank,
      attempt: leader.attempt,
      folder: name,
      step,
      stalledS: 0,
      wroteS: this.nowS,
      longestSilenceS: 0,
    };
    const stopRequest = own?.stopRequest ?? null;
    this.folders.set(name, { rank, savedStep: source?.savedStep ?? -1, status, stopRequest, writer });
    if (resumed !== undefined && source !== own) this.#cancelEarlierJob(job, rank, resumed, name);
    job.coordinators.add(writer);
    const shares = ranks.map((at) => ({ offer: { rank: at } as Offer, numWorkers: 1, address: '' }));
    const limits = { minWorkers: this.#shape.needsAll ? this.hosts.length : 1, waitMs: 1_000 * WORKER_WAIT_S };
    leader.state = { ...leader.state, runDir: name, hasTrained: true, shares, limits };
    job.hasOpened = job.hasTrained = true;
    job.hadCheckpoint ||= step > 0;
  }

  #cancelEarlierJob(job: Job, rank: number, resumed: RunFolder, resumedIn: string): void {
    if (
      !cancelsEarlierJob(
        this.#factsOf(job.resume, this.#shape.sharesDisk ? rank : resumed.rank) as RunFacts,
        timeOf(job.typedS),
      )
    )
      return;
    resumed.stopRequest = { job: resumed.status.job, reason: 'resumed', resumedIn };
    // The user's resume is a request to the earlier job.
    for (const earlier of this.jobs) earlier.wasAsked ||= earlier.id === resumed.status.job;
  }

  #train(job: Job, coordinator: Coordinator): void {
    const folder = this.folders.get(coordinator.folder) as RunFolder;
    coordinator.longestSilenceS = Math.max(coordinator.longestSilenceS, this.nowS - coordinator.wroteS);
    if (this.#isFrozen(coordinator.rank)) return;
    if (folder.writer !== coordinator) return this.#endJob(job, coordinator, 1, 'failed');
    coordinator.wroteS = this.nowS;
    const members = [...job.tasks.keys()].filter((rank) => this.#isMember(job, rank, coordinator));
    const hasStopFile = members.some((rank) => job.stopFiles[rank] !== undefined);
    if (hasStopFile || folder.stopRequest?.job === job.id) return this.#endJob(job, coordinator, 0, 'stopped');
    if (this.#shape.needsAll && members.length < this.hosts.length) {
      if (++coordinator.stalledS > WORKER_WAIT_S) this.#endJob(job, coordinator, 1, 'failed');
      return;
    }
    coordinator.stalledS = 0;
    this.training.push(job);
    if (++coordinator.step % CHECKPOINT_STEPS === 0) this.#save(job, coordinator);
    if (coordinator.step < this.#shape.totalSteps) return;
    this.isFinished = true;
    this.#endJob(job, coordinator, 0, 'complete');
  }

  #save(job: Job, { rank, folder, step }: Coordinator): void {
    const task = job.tasks[rank] as Task;
    if (step === 0) return;
    (this.folders.get(folder) as RunFolder).savedStep = step;
    task.state = { ...task.state, savedStep: step };
    job.hadCheckpoint = true;
  }

  #endJob(job: Job, coordinator: Coordinator, code: number, phase: string): void {
    const folder = this.folders.get(coordinator.folder) as RunFolder;
    if (folder.writer !== coordinator) {
      this.seen.add('a lost lock');
      return endTask(job, coordinator.rank, 1);
    }
    if (phase !== 'failed') this.#save(job, coordinator);
    folder.status = { ...folder.status, phase };
    job.coordinators.delete(coordinator);
    job.tasks.forEach((task, rank) => {
      if (task === undefined || !this.#isMember(job, rank, coordinator)) return;
      if (rank !== coordinator.rank && phase !== 'failed') task.state = { ...task.state, coordinatorCode: code };
      exit(task, code);
    });
  }
}

/** Returns the coordinator that has the same secret as a host's task. */
function coordinatorOf({ coordinators, tasks }: Job, rank: number): Coordinator | undefined {
  for (const coordinator of coordinators) if (coordinator.attempt === tasks[rank]?.attempt) return coordinator;
  return undefined;
}

/** Ends a host's task without a word to the others, and the coordinator if that task is it. */
function endTask(job: Job, rank: number, code: number | null): void {
  exit(job.tasks[rank], code);
  for (const coordinator of job.coordinators) if (coordinator.rank === rank) job.coordinators.delete(coordinator);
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
