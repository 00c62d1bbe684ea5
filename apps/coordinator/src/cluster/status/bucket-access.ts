import { PREFIX_LOCK, s3Folder } from '@circlet/storage';
import { STATUS_FILE, STOP_FILE } from '../run-folder/file-names.ts';
import { parseStatus, parseStopRequest } from '../run-folder/status-file.ts';
import { checkpointsIn } from '../storage/bucket-layout.ts';
import { ageOfStatusMs, isAliveHere, needsRecordedEnd, processName, recordedEnd, type RunAccess } from './run-facts.ts';

/** Reaches a run in S3, which has the same status and stop files as a run on a disk. @throws StorageUsageError */
export function bucketAccess(url: string): RunAccess {
  const bucket = s3Folder(url);
  return {
    async read() {
      const objects = await bucket.list();
      const has = (wanted: string): boolean => objects.some(({ name }) => name === wanted);
      if (!has(STATUS_FILE) && !has('run.json')) return null;
      const textOf = async (name: string): Promise<string | null> =>
        has(name) ? (await bucket.read(name)).toString('utf8') : null;
      const [statusText, stopText] = await Promise.all([textOf(STATUS_FILE), textOf(STOP_FILE)]);
      const status = parseStatus(statusText);
      const isProcessAlive = status === null ? null : isAliveHere(status.coordinator);
      const checkpoint = checkpointsIn(objects).findLast(({ isComplete }) => isComplete);
      // One look cannot tell a live lock from a stale one, so a lock is never taken for another job's.
      const isLocked = has(PREFIX_LOCK) && status !== null && isProcessAlive !== false;
      return {
        status,
        ageMs: Math.max(0, ageOfStatusMs(status)),
        isProcessAlive,
        lock: isLocked ? { holder: processName(status.coordinator), isOfStatus: true } : null,
        stopRequest: parseStopRequest(stopText, status?.job),
        hasLauncher: status?.launcher != null && isAliveHere(status.launcher) === false ? false : null,
        checkpoint: checkpoint === undefined ? null : { step: checkpoint.step, name: checkpoint.folder, ageMs: null },
        recordedEnd: needsRecordedEnd(status) ? recordedEnd(await textOf('events.jsonl')) : null,
      };
    },
    requestStop: (request) => bucket.write(STOP_FILE, `${JSON.stringify(request)}\n`),
  };
}
