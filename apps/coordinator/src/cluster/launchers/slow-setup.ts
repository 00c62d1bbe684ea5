import { setTimeout as sleep } from 'node:timers/promises';
import { type Channel, connectToTask, listenForTasks } from './channel.ts';
import type { Leader } from './follower.ts';
import type { JobSecret } from './secret.ts';
import { LOOPBACK, type Task } from './task.ts';

/** A task asks the others to wait for at most this long. */
export const MAX_SETUP_MS = 600_000;
const INTERVAL_MS = 3_000;

/**
 * Awaits a task's `setup`, which may download TensorFlow for minutes. Meanwhile it tells the other tasks that this one is
 * within reach, which restarts their rendezvous timeout. That timeout can therefore be short enough to report a firewall.
 */
export async function announceSetup<T>(
  setup: Promise<T>,
  task: Task,
  leader: Leader,
  secret: JobSecret,
  intervalMs: number = INTERVAL_MS,
): Promise<T> {
  const ending = new AbortController();
  const { signal } = ending;
  const limit = setTimeout(() => ending.abort(), MAX_SETUP_MS);
  const tell = (channel: Channel): void => {
    channel.send({ kind: 'setting up' });
    void channel.close();
  };
  const announce = async (): Promise<void> => {
    await sleep(intervalMs, undefined, { signal });
    const key = secret.read();
    if (key === null) return;
    if (task.rank !== leader.rank) return tell(await connectToTask(leader.host, task.port, key, signal));
    const address = { host: task.host === LOOPBACK ? LOOPBACK : undefined, port: task.port };
    const stopListening = await listenForTasks(address, key, tell);
    await sleep(MAX_SETUP_MS, undefined, { signal }).finally(stopListening);
  };
  const announcing = (async () => {
    // The rendezvous meets the same errors, and reports them.
    while (!signal.aborted) await announce().catch(() => undefined);
  })();
  try {
    return await setup;
  } finally {
    clearTimeout(limit);
    ending.abort();
    await announcing;
  }
}
