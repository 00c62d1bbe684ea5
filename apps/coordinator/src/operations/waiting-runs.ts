import { realpathSync } from 'node:fs';
import { dirname } from 'node:path';
import { CIRCLET_VERSION, commandLine, quotedPath, UsageError } from '@circlet/common';
import type { DurableState } from '../cluster/failover/durable-state.ts';
import { readState } from '../cluster/failover/state-file.ts';
import { hostProcessTree } from '../cluster/processes/process-tree.ts';
import { SILENCE_MS } from '../cluster/run-folder/status-file.ts';
import { readRunFacts } from '../cluster/status/run-facts.ts';
import { isLive } from '../cluster/status/run-summary.ts';
import { runFoldersIn } from './find-runs.ts';

/**
 * Answers a `take-over` of a folder without a run. `runs/latest` is often such a folder, because it points to a run only
 * from its first checkpoint on, and never to a `--run-dir`. The runs in `runs`, beside that folder and in the current one
 * are searched.
 *
 * @throws UsageError with the command for each run whose workers wait for a coordinator, if there is one
 */
export function assertNoOtherRunWaits(named: string): void {
  const folders = [...runFoldersIn('runs'), ...runFoldersIn(dirname(named), 1), ...runFoldersIn('.', 1)];
  const unique = new Map(folders.map((folder) => [realpathSync(folder), folder]));
  const commands = [...unique.values()].flatMap((folder) => {
    const state = waitingState(folder);
    if (state === null) return [];
    const { plugins = [] } = state.membership.settings.resumeCommand ?? {};
    return [commandLine('take-over'), quotedPath(folder), ...plugins].join(' ');
  });
  if (commands.length === 0) return;
  const others = commands.length === 1 ? 'another run waits' : `${commands.length} other runs wait`;
  throw new UsageError(
    `there is nothing to take over in ${named}, but ${others} for a coordinator: ${commands.join(' and ')}`,
  );
}

/** Returns the saved state of a run whose workers have outlived their coordinator, and null for any other run. */
function waitingState(folder: string): DurableState | null {
  try {
    const facts = readRunFacts(folder);
    if (facts === null || isLive(facts)) return null;
    const { state } = readState(folder, CIRCLET_VERSION);
    const tree = hostProcessTree();
    // The workers of `serve` are on other hosts, so only the time tells whether they still wait.
    const isWaiting =
      state.job.local === null
        ? facts.ageMs < SILENCE_MS + state.membership.settings.coordinatorWaitMs
        : state.processes.some((worker) => tree.isAlive(worker));
    return isWaiting ? state : null;
  } catch {
    // The run has ended, or this installation cannot read its state and so could not take it over.
    return null;
  }
}
