// The launcher of `--hosts` may restart its job hours after a failure, as when a laptop wakes. These pure functions keep
// such a restart from training beside a resume by hand, and from beginning anew where a host has lost the run.
import type { RunFacts } from './run-facts.ts';
import { isLive } from './run-summary.ts';

/** What a restarted job must find in the run's folder. With less, it would silently train from step 0. */
export type RunNeeds = 'nothing' | 'folder' | 'checkpoint';

export type Claim =
  | { readonly kind: 'free' }
  | { readonly kind: 'stopped'; readonly reason: string }
  | { readonly kind: 'superseded'; readonly folder: string };

/** Tells whether a job that has opened a run before may open it again. */
export function claimOf(job: string, facts: Pick<RunFacts, 'status' | 'stopRequest'> | null): Claim {
  const { status = null, stopRequest = null } = facts ?? {};
  if (status !== null && status.job !== job) return { kind: 'superseded', folder: 'the same folder' };
  if (stopRequest === null) return { kind: 'free' };
  const { reason, resumedIn } = stopRequest;
  return resumedIn === undefined ? { kind: 'stopped', reason } : { kind: 'superseded', folder: resumedIn };
}

/**
 * Tells whether a resume into a new folder must cancel the job of the run that it continues. A job that was already
 * training when the user typed the command is left alone, because the user then wants a second copy.
 *
 * @param typedAt - When the resuming command began, in ISO 8601.
 */
export function cancelsEarlierJob(facts: RunFacts, typedAt: string): boolean {
  const { status, stopRequest } = facts;
  if (status?.launcher == null || stopRequest !== null || ['complete', 'stopped'].includes(status.phase)) return false;
  const isLeaving = status.phase === 'stopping' || status.phase === 'finishing';
  const isRestartedSince = status.startedAt > typedAt && status.launcher.startedAt < typedAt;
  return !isLive(facts) || isLeaving || isRestartedSince;
}

/** Tells whether a host finds a job's run without a live coordinator. A copy that lacks `savedStep` does not count. */
export function isIdleRunOf(job: string, facts: RunFacts | null, savedStep = -1): boolean {
  return facts?.status?.job === job && !isLive(facts) && (facts.checkpoint?.step ?? -1) >= savedStep;
}

export function hasWhatItNeeds(needs: RunNeeds, found: RunNeeds): boolean {
  return needs === 'nothing' || found === 'checkpoint' || found === needs;
}
