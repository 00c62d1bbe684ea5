import { existsSync, readdirSync, readFileSync, rmdirSync } from 'node:fs';
import { basename, join } from 'node:path';
import { checkpointFolder } from '@circlet/checkpoint';
import { replaceFileSync, UsageError } from '@circlet/common';
import { backgroundLog, isPartial } from '@circlet/common/internal';
import { mkdirSync, rmSync, withRoomSync, writeFileSync, writeRemedy } from '@circlet/common/internal/files';
import { linkFolder, relativePath } from '@circlet/common/system';
import { makeFolder } from '@circlet/common/internal/folders';
import { SupersededError } from '../../errors.ts';
import { LOCK_FILE, RENDEZVOUS_FILE, SECRET_FILE, STOP_FILE } from './file-names.ts';
import { runFileKind } from './own-files.ts';

/** These files may be written before the run begins, so they do not count as content. */
const JOB_FILES = [LOCK_FILE, SECRET_FILE, RENDEZVOUS_FILE, STOP_FILE];

/** The folder in which a training run keeps its checkpoints, logs and results. */
export interface RunDirectory {
  readonly path: string;
  /** Writes a file atomically. @throws UsageError when that fails, for example on a full disk */
  write(name: string, contents: string | Uint8Array): void;
  /** Appends a line to events.jsonl in the background. A failure is silent, because the terminal shows the event too. */
  log(event: string, fields?: Readonly<Record<string, unknown>>): void;
  /** Points the `latest` link beside the folder to this run. If that fails, it warns once. */
  publish(warn?: (text: string) => void): void;
  /** Removes the folder if it holds no results. Hang dumps count unless the run was `stopped`. */
  discardIfEmpty(ending?: 'ended' | 'stopped'): void;
}

export interface RunDirectoryOptions {
  /** The folder that holds all runs. The run's own is named after the time and the recipe. */
  readonly root: string;
  /** The exact folder to use instead, without a `latest` link. */
  readonly path?: string | undefined;
  /** The bucket that `path` is a copy of. */
  readonly url?: string | undefined;
  readonly recipeName: string;
  /** The folder of the run that this one resumes. */
  readonly resumedRun?: string | null;
  readonly now: () => Date;
}

/** Creates a run folder such as `runs/20261123-190755-emoji-quickstart/`. @throws UsageError */
export function createRunDirectory({
  root,
  path,
  url,
  recipeName,
  resumedRun = null,
  now,
}: RunDirectoryOptions): RunDirectory {
  const madeRoot = path === undefined && !existsSync(root);
  let directory: string;
  try {
    directory = path === undefined ? createStampedFolder(root, recipeName, now()) : createNamedFolder(path, url);
  } catch (error) {
    if (error instanceof UsageError) throw error;
    throw new UsageError(
      `cannot make the run's folder in ${path ?? root}: ${(error as Error).message}; choose another with --runs`,
      { cause: error },
    );
  }
  return runDirectoryAt(directory, path === undefined ? { root, isMade: madeRoot } : null, now, resumedRun);
}

/** Opens a run folder. `runs` is its parent with the `latest` link, if any; `isMade` says that this run created that parent. */
export function runDirectoryAt(
  directory: string,
  runs: { readonly root: string; readonly isMade: boolean } | null,
  now: () => Date,
  resumedRun: string | null = null,
): RunDirectory {
  let hasWarnedOfLink = false;
  const appendEvent = backgroundLog(join(directory, 'events.jsonl'));
  return {
    path: directory,
    write(name, contents) {
      const file = join(directory, name);
      try {
        withRoomSync(file, () => replaceFileSync(file, (partial) => writeFileSync(partial, contents)));
      } catch (cause) {
        if (cause instanceof SupersededError) throw cause;
        throw new UsageError(`cannot write ${file}: ${(cause as Error).message}; ${writeRemedy(cause)}`, { cause });
      }
    },
    log: (event, fields = {}) => appendEvent(`${JSON.stringify({ time: now().toISOString(), event, ...fields })}\n`),
    publish(warn) {
      if (runs === null) return;
      const link = join(runs.root, 'latest');
      try {
        linkFolder(directory, link);
      } catch (error) {
        if (hasWarnedOfLink) return;
        hasWarnedOfLink = true;
        warn?.(
          `The link ${link} cannot be written (${(error as Error).message}), so it does not point to this run. Give other commands the folder ${directory} instead.`,
        );
      }
    },
    discardIfEmpty(ending = 'ended') {
      try {
        if (holdsResults(directory, ending, resumedRun)) return;
        rmSync(directory, { recursive: true, force: true });
        if (runs?.isMade === true && readdirSync(runs.root).length === 0) rmdirSync(runs.root);
      } catch {
        // The disk may be away, and Windows keeps a folder with an open file. That must not hide why the run has ended.
      }
    },
  };
}

/** Spells a time for a folder's name, as in `20261123-190755`. */
export function timeStamp(time: Date): string {
  return time.toISOString().replaceAll(/[-:]/g, '').replace('T', '-').slice(0, 'YYYYMMDD-HHMMSS'.length);
}

function createStampedFolder(root: string, recipeName: string, now: Date): string {
  const stamp = timeStamp(now);
  const slug = recipeName.replaceAll(/[^A-Za-z0-9._-]+/g, '-');
  makeFolder(root);
  for (let attempt = 0; ; attempt++) {
    const directory = join(root, `${stamp}-${slug}${attempt === 0 ? '' : `-${attempt}`}`);
    try {
      mkdirSync(directory);
      return directory;
    } catch (error) {
      // Two runs started within the same second.
      if ((error as NodeJS.ErrnoException).code !== 'EEXIST') throw error;
    }
  }
}

function createNamedFolder(path: string, shownPath: string = path): string {
  // A second job tries the folder before it is refused by the lock.
  if (existsSync(path) && readdirSync(path).some((name) => !JOB_FILES.includes(name) && !name.startsWith('.probe-'))) {
    const orContinue = existsSync(checkpointFolder(path))
      ? ` To continue that run from its newest checkpoint, give its folder to both --resume and --run-dir.`
      : '';
    throw new UsageError(
      `--run-dir: expected a new or empty folder, but ${shownPath} holds files. Choose another --run-dir, or leave that flag out.${orContinue}`,
    );
  }
  makeFolder(path);
  return path;
}

/** Returns whether the folder holds more than every run's bookkeeping files, such as a checkpoint or a person's file. */
function holdsResults(directory: string, ending: 'ended' | 'stopped', resumedRun: string | null): boolean {
  return readdirSync(directory, { recursive: true, withFileTypes: true }).some((entry) => {
    if (entry.isDirectory() || isPartial(entry.name)) return false;
    const kind = entry.isFile() ? runFileKind(relativePath(directory, join(entry.parentPath, entry.name))) : undefined;
    if (kind === 'checkpoint') return resumedRun === null || !isCheckpointOf(resumedRun, entry.parentPath);
    return kind === 'hang' ? ending !== 'stopped' : kind !== 'host' && kind !== 'record';
  });
}

/** Tells whether a folder is the copy of a checkpoint that `run` still has. Its state.json has all checksums. */
function isCheckpointOf(run: string, folder: string): boolean {
  const stateIn = (checkpoint: string): Buffer => readFileSync(join(checkpoint, 'state.json'));
  try {
    return stateIn(folder).equals(stateIn(join(checkpointFolder(run), basename(folder))));
  } catch {
    return false;
  }
}
