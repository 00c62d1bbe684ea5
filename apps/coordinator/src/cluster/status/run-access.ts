import { resolve } from 'node:path';
import { readRunFacts, type RunAccess, writeStopRequest } from './run-facts.ts';

/** Returns a run's absolute path, or its `s3://` URL without a final slash. */
export function runNamed(name: string): string {
  return name.startsWith('s3://') ? name.replace(/\/+$/, '') : resolve(name);
}

/** Reaches a run in a folder or a bucket. The code for S3 is loaded only for a bucket. @throws StorageUsageError */
export async function accessOf(run: string): Promise<RunAccess> {
  if (run.startsWith('s3://')) return (await import('./bucket-access.ts')).bucketAccess(run);
  return {
    read: () => Promise.resolve(readRunFacts(run)),
    requestStop: (request) => Promise.resolve(writeStopRequest(run, request)),
  };
}
