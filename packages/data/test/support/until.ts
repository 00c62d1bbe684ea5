import { setTimeout as sleep } from 'node:timers/promises';

/** Polls until a condition holds. The deadline only prevents a hang, and measures nothing. */
export async function until(condition: () => boolean, what: string): Promise<void> {
  const deadline = performance.now() + 120_000;
  while (!condition()) {
    if (performance.now() > deadline) throw new Error(`not so after 120 s: ${what}`);
    // Busy polling would starve the awaited process if it shares this core.
    await sleep(20);
  }
}

/** Whether there is no such process. */
export function isGone(pid: number): boolean {
  try {
    process.kill(pid, 0);
    return false;
  } catch {
    return true;
  }
}
