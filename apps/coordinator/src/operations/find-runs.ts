import { existsSync, lstatSync, readdirSync, realpathSync } from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import { commandLine, UsageError } from '@circlet/common';
import { followLatest } from '@circlet/common/system';
import { ageOfMs } from '@circlet/common/internal/clocks';
import { type FoundRecord, readRecord, recordsIn } from '../cluster/launchers/ssh/launcher-record.ts';
import { type RemoteRuns, UnreachableError } from '../cluster/launchers/ssh/remote-runs.ts';
import { accessOf, runNamed } from '../cluster/status/run-access.ts';
import { holdsRun, type RunFacts, tellLauncher } from '../cluster/status/run-facts.ts';
import { isLive, type RunView } from '../cluster/status/run-summary.ts';

/** A run that `circlet status` or `circlet stop` has looked up. */
export interface FoundRun {
  /** Returns null if there is no run, or no longer. @throws UsageError, StorageError */
  look(): Promise<RunView | null>;
  /** Asks the job of a view to stop, and any launcher on this machine that would restart it. */
  requestStop(view: RunView, reason: string): Promise<void>;
}

/** Runs are looked for this many folders below `--runs`, which covers sweeps and the working folders of S3. */
const MAX_DEPTH = 5;
/** These folders below `--runs` hold no runs of their own. */
const OTHER_FOLDERS = /^(?:\..*|ssh-logs|s3-resumed|node_modules)$/;
/** What a launcher has heard from a host this recently is used instead of a new login. */
const RECENT_MS = 6_000;

/** Looks up a run by its folder, its name within `runs`, or its `s3://` URL. */
export function findRun(name: string, runs: string, remote: RemoteRuns): FoundRun {
  const paths = name.startsWith('s3://') ? [runNamed(name)] : [resolve(name), resolve(runs, name)];
  // A job's folder is below its `--runs`, which is often above the run's own folder.
  const records = recordsIn([resolve(runs), ...ancestorsOf(resolve(name)).flatMap((at) => [at, join(at, 'runs')])]);
  const candidates = paths.map((path) => latestOnHosts(path, records) ?? realPathOf(followLatest(path)));
  const run = candidates.find((path) => holdsRun(path) || recordsOf(path, records).length > 0) ?? candidates[0] ?? name;
  return foundRun(run, recordsOf(run, records), remote);
}

/** Returns all runs below a folder, and those that were started from there on other hosts. @throws UsageError */
export async function lookAtAllRuns(runs: string, remote: RemoteRuns): Promise<RunView[]> {
  if (runs.startsWith('s3://')) {
    throw new UsageError(`--runs: expected a local folder, got ${runs}. Name one run instead, as in ${runs}/NAME.`);
  }
  const records = recordsIn([resolve(runs)]);
  const local = runFoldersIn(realPathOf(resolve(runs)));
  const launched = records.map(({ run, folder }) => realPathOf(run ?? folder));
  const look = (run: string): Promise<RunView | null> => foundRun(run, recordsOf(run, records), remote, true).look();
  const views = (await Promise.all([...new Set([...launched, ...local])].map(look))).flatMap((view) => view ?? []);
  return views.filter(({ run, facts, launcher }) => {
    const url = facts?.status?.url;
    const isWorkingFolder = url != null && url !== run && launched.includes(url);
    // Of the jobs that have ended without leaving a folder, as after a wrong flag, only the newest is of interest.
    const isForgotten = facts === null && launcher?.isActive !== true && launcher?.job !== records[0]?.job;
    return !isWorkingFolder && !isForgotten;
  });
}

export function noRunError(name: string, runs: string): UsageError {
  return new UsageError(
    `There is no run at ${name}. A job in a scheduler’s queue has written nothing yet, and one that ends before its first checkpoint may leave no folder. A run without a shared disk is on its coordinator’s host. ${commandLine('status')} lists the runs in ${runs} (--runs).`,
  );
}

/**
 * @param known - The records of the launchers that have started jobs for this run, the newest first.
 * @param avoidsBucket - Whether a run in S3 is read from its host's working folder, which needs no credentials.
 */
function foundRun(name: string, known: readonly FoundRecord[], remote: RemoteRuns, avoidsBucket = false): FoundRun {
  const currentRecords = (): FoundRecord[] => known.map((record) => readRecord(record.folder) ?? record);
  return {
    async look() {
      const records = currentRecords();
      const opener = records.find(({ host }) => host !== null);
      const run = opener?.run == null ? name : realPathOf(opener.run);
      const isInBucket = run.startsWith('s3://');
      const facts = isInBucket && avoidsBucket ? null : await (await accessOf(run)).read();
      const isHere = opener === undefined || (isInBucket && !avoidsBucket) || isAsNew(facts, opener);
      const view = isHere ? { run, facts } : orCopy(await remoteView(run, opener, remote), facts, opener);
      const starter = isLive(view.facts) ? undefined : records.find(({ host, isActive }) => host === null && isActive);
      const owner = view.facts === null ? records[0] : records.find(({ job }) => job === view.facts?.status?.job);
      const launcher = starter ?? owner;
      return view.facts === null && launcher === undefined ? null : { ...view, launcher };
    },
    async requestStop({ run, facts, remoteHost, unreachable }, reason) {
      const records = currentRecords();
      const told = records.filter(({ folder, exit }) => exit === null && tellLauncher(folder, reason));
      const job = facts?.status?.job;
      // An active launcher passes the request on through its open connection.
      const isPassedOn = told.some((record) => record.job === job && record.isActive && isRecent(record));
      if (job === undefined || (isPassedOn && remoteHost !== undefined) || unreachable !== undefined) return;
      const host = remoteHost === undefined ? null : records.find((record) => record.host !== null)?.host;
      const access = host == null ? await accessOf(run) : remote.accessOf(host);
      try {
        await access.requestStop({ job, reason });
      } catch (error) {
        // The next look reports a host that cannot be reached. The run's disk may be full where the launcher's is not.
        if (!(error instanceof UnreachableError) && !isPassedOn) throw error;
      }
    },
  };
}

function isRecent({ heard }: Pick<FoundRecord, 'heard'>): boolean {
  return ageOfMs(heard?.atMs ?? 0) < RECENT_MS;
}

/** Returns whether a folder on this machine is the one that a launcher's job writes, or that of a later job. */
function isAsNew(facts: RunFacts | null, { job, startedAt, host }: FoundRecord): boolean {
  if (facts?.status == null) return false;
  return facts.status.job === job ? host?.isShared !== false : facts.status.startedAt > startedAt;
}

/** Falls back on this machine's copy of a run, if the host has deleted the run, or is away after it has finished. */
function orCopy(view: RunView, copy: RunFacts | null, { job }: FoundRecord): RunView {
  if (copy?.status?.job !== job) return view;
  const isCopyBest = view.unreachable === undefined ? view.facts === null : copy.status.phase === 'complete';
  return isCopyBest ? { run: view.run, facts: copy } : view;
}

/** Returns what a host has said some time ago, with the ages that it has now. */
function aged(facts: RunFacts, byMs: number): RunFacts {
  const { ageMs, checkpoint } = facts;
  const savedMs = checkpoint?.ageMs == null ? null : checkpoint.ageMs + byMs;
  return { ...facts, ageMs: ageMs + byMs, checkpoint: checkpoint && { ...checkpoint, ageMs: savedMs } };
}

async function remoteView(
  run: string,
  { host, heard, isActive, exit }: FoundRecord,
  remote: RemoteRuns,
): Promise<RunView> {
  const remoteHost = host?.target;
  const heardMs = ageOfMs(heard?.atMs ?? 0);
  const lastFacts = heard?.facts == null ? null : aged(heard.facts, heardMs);
  if (host === null || (isRecent({ heard }) && (isActive || exit !== null)))
    return { run, remoteHost, facts: lastFacts };
  try {
    return { run, remoteHost, facts: await remote.accessOf(host).read() };
  } catch (error) {
    if (!(error instanceof UnreachableError)) throw error;
    return { run, remoteHost, facts: lastFacts, unreachable: error.message };
  }
}

function recordsOf(run: string, records: readonly FoundRecord[]): FoundRecord[] {
  return records.filter((record) =>
    [record.run, record.folder].some((path) => path !== null && realPathOf(path) === run),
  );
}

/** The link `latest` is on the coordinator's host. On the launcher's machine, that name means the newest unnamed run. */
function latestOnHosts(path: string, records: readonly FoundRecord[]): string | undefined {
  if (basename(path) !== 'latest') return undefined;
  const newest = records.find(({ isLatest, run }) => isLatest && run !== null && dirname(run) === dirname(path));
  const linkedMs = lstatSync(path, { throwIfNoEntry: false })?.mtimeMs ?? 0;
  return newest?.run != null && Date.parse(newest.startedAt) > linkedMs ? realPathOf(newest.run) : undefined;
}

/** Resolves links, because one such as `runs/latest` may move to another run while a command waits. */
function realPathOf(path: string): string {
  return existsSync(path) ? realpathSync(path) : path;
}

function ancestorsOf(path: string): string[] {
  return dirname(path) === path ? [] : [dirname(path), ...ancestorsOf(dirname(path))];
}

export function runFoldersIn(folder: string, depth: number = MAX_DEPTH): string[] {
  if (holdsRun(folder)) return [folder];
  try {
    const entries = depth === 0 ? [] : readdirSync(folder, { withFileTypes: true });
    return entries
      .filter((entry) => entry.isDirectory() && !OTHER_FOLDERS.test(entry.name))
      .flatMap(({ name }) => runFoldersIn(join(folder, name), depth - 1));
  } catch {
    // The folder is missing, or belongs to another user.
    return [];
  }
}
