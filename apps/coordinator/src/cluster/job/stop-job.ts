import { addAbortListener } from 'node:events';
import { EXIT } from '@circlet/common';
import type { Caller } from '../../caller.ts';
import { describeStop } from '../membership/ending.ts';
import { isHangup, onStopRequests } from '../processes/stop-requests.ts';
import type { Job } from './job.ts';
import type { StatusKeeper } from './keep-status.ts';
import { removeFailoverFiles } from './run-files.ts';

function countUnaskedStopAs({ metrics, stop }: Job, state: 'failed' | 'preempted'): void {
  metrics.run.countStopAs(() => (stop.isAsked ? 'stopped' : state));
}

/** Stops the run after a checkpoint, or aborts `reporting` if it has ended. */
export function beginStop(job: Job, reporting: AbortController, reason: string, hint = ''): void {
  const { membership, reporter } = job;
  if (membership.state.phase === 'ended') return reporting.abort(reason);
  if (isHangup(reason) && !membership.state.stopping) countUnaskedStopAs(job, 'failed');
  reporter.note(`Stopping (${reason}). ${describeStop(membership.state)}${hint}`);
  membership.dispatch({ kind: 'stop', reason, nowMs: job.timeMs() });
}

/** Listens for signals. The first one begins a stop, and the second exits at once. */
export function listenForStop(job: Job, reporting: AbortController, status: StatusKeeper, caller?: Caller): () => void {
  const { options, reporter, directory } = job;
  if (options.scheduled?.overSsh != null) countUnaskedStopAs(job, 'preempted');
  else job.metrics.run.countStopAs(() => (options.scheduled?.isEvicted() === true ? 'preempted' : 'stopped'));
  const hint = options.scheduled === undefined ? ' Press Ctrl-C again to stop at once.' : '';
  const onStop = (reason: string): void => beginStop(job, reporting, reason, hint);
  const onForce = (): void => {
    job.workers?.kill();
    void status.close(
      'a second request has ended the job at once, before it had written its last files',
      /* atOnce */ true,
    );
    removeFailoverFiles(job.stateFile, directory);
    directory.discardIfEmpty('stopped');
    reporter[Symbol.dispose]();
    process.exit(EXIT.INTERRUPTED);
  };
  // Under a launcher such as Slurm, stop requests come from any of the job's nodes.
  if (options.scheduled !== undefined) return options.scheduled.stop.subscribe({ first: onStop, second: onForce });
  const aborting = caller === undefined ? undefined : addAbortListener(caller.signal, () => onStop('aborted'));
  const stopListening =
    caller?.handlesSignals === false ? undefined : onStopRequests({ first: onStop, second: onForce });
  return () => {
    aborting?.[Symbol.dispose]();
    stopListening?.();
  };
}
