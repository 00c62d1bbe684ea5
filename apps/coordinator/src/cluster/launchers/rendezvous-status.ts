import { randomUUID } from 'node:crypto';
import { existsSync, rmdirSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { replaceFileSync } from '@circlet/common';
import { makeFolder } from '@circlet/common/internal/folders';
import { RENDEZVOUS_FILE, STOP_FILE } from '../run-folder/file-names.ts';
import { type JobStatus, readStopRequest, thisProcess } from '../run-folder/status-file.ts';
import type { TaskStop } from './task-stop.ts';

const INTERVAL_MS = 1_000;

/**
 * Lets `circlet status` and `circlet stop` find a job that still waits for its tasks. That job does not hold the run's
 * lock yet, so its status goes into a file of its own. Disposing leaves the disk as it was.
 */
export function keepRendezvousStatus(runDir: string, stop: TaskStop): Disposable {
  const folder = resolve(runDir);
  const file = join(folder, RENDEZVOUS_FILE);
  const newFolders: string[] = [];
  for (let at = folder; !existsSync(at) && at !== dirname(at); at = dirname(at)) newFolders.push(at);
  const status = firstStatus(folder);
  const obey = (): void => {
    const request = readStopRequest(folder, status.job);
    if (request === null) return;
    stop.isAsked = true;
    stop.request(request.reason);
  };
  const update = (): void => {
    obey();
    const text = JSON.stringify({ ...status, updatedAt: new Date().toISOString() });
    try {
      makeFolder(folder);
      replaceFileSync(file, (partial) => writeFileSync(partial, text));
    } catch {
      // The coordinator reports a folder that cannot be written, and may run on another node.
    }
  };
  update();
  const updating = setInterval(update, INTERVAL_MS).unref();
  return {
    [Symbol.dispose]() {
      clearInterval(updating);
      obey();
      try {
        rmSync(file, { force: true });
        if (newFolders.length > 0) rmSync(join(folder, STOP_FILE), { force: true });
        newFolders.forEach((made) => rmdirSync(made));
      } catch {
        // The folder holds the job's secret, or another job's files.
      }
    },
  };
}

function firstStatus(folder: string): JobStatus {
  const startedAt = new Date().toISOString();
  return {
    // With the id of an earlier attempt, task 0 would obey its stop before the other tasks could be told.
    job: randomUUID(),
    phase: 'rendezvous',
    reason: null,
    mayBeRequeued: false,
    coordinator: thisProcess(),
    launcher: null,
    hasLauncher: null,
    startedAt,
    updatedAt: startedAt,
    step: null,
    totalSteps: null,
    loss: null,
    imagesPerSecond: null,
    secondsLeft: null,
    scores: [],
    hosts: [],
    dashboard: null,
    folder,
    url: null,
    resumeCommand: null,
  };
}
