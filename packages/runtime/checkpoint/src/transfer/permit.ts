// A worker that shares the coordinator's disk writes into the run folder itself, as long as its permit exists there. That
// is an empty file, which only the coordinator creates, and only for a worker of the run. It goes when another worker
// gets one, and when a job begins or ends. A worker that wakes after it was replaced can therefore change nothing.
import { readdirSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { rmSync } from '@circlet/common/internal/files';
import { leaseClockMs } from '@circlet/common/internal/clocks';

export const PERMIT_NAME: RegExp = /^\.writer-\d+$/;

/** A permit whose read has taken longer than this is read once more. */
const FRESH_MS = 1_000;

export function permitPath(runDirectory: string, id: number): string {
  return join(runDirectory, `.writer-${id}`);
}

/** Opens the permit, because NFS may answer a plain `stat` from its cache. @throws if it is gone or cannot be read */
export async function confirmPermit(path: string): Promise<void> {
  try {
    const beginMs = leaseClockMs();
    await readFile(path);
    // A read takes several turns of the event loop, between which the process may have been suspended and replaced.
    if (leaseClockMs() - beginMs > FRESH_MS) await readFile(path);
  } catch (cause) {
    const isRevoked = (cause as NodeJS.ErrnoException).code === 'ENOENT';
    throw isRevoked
      ? Object.assign(new Error('another worker or job has taken over the folder'), { isPassing: true })
      : cause;
  }
}

export function revokePermits(runDirectory: string): void {
  for (const name of readdirSync(runDirectory)) {
    if (PERMIT_NAME.test(name)) rmSync(join(runDirectory, name), { force: true });
  }
}
