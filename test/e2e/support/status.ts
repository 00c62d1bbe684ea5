import type { RunSummary } from '../../../apps/coordinator/src/cluster/status/run-summary.ts';
import { until } from './deadline.ts';
import type { Place } from './place.ts';
import { circlet, type Ended } from './program.ts';

/** Runs `circlet` with these arguments, somewhere, and returns how it has ended. */
export type Shell = (args: readonly string[]) => Promise<Ended>;

export function shellIn({ path }: Place): Shell {
  return (args) => circlet(args, { cwd: path }).ended;
}

/** Returns what `circlet status --json` says about a run, or null if it finds none. */
export async function statusOf(shell: Shell, run: string): Promise<RunSummary | null> {
  const { code, stdout, stderr } = await shell(['status', run, '--json']);
  if (code !== 0 && code !== 2) throw new Error(`status exited with ${code}: ${stderr}`);
  return code === 0 ? (JSON.parse(stdout) as RunSummary) : null;
}

/** Waits until `circlet status` reports a state, and its report passes `accept`. */
export async function untilStatus(
  shell: Shell,
  run: string,
  state: RunSummary['state'],
  accept: (summary: RunSummary) => boolean = () => true,
): Promise<RunSummary> {
  const isAccepted = (summary: RunSummary | null): boolean => summary?.state === state && accept(summary);
  return (await until(`${run} to be ${state}`, () => statusOf(shell, run), isAccepted, 1_000)) as RunSummary;
}
