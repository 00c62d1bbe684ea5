import type { ControlLink } from '../control/control-link.ts';
import type { WorkerMetrics } from './metrics.ts';

/** The events of the rank that writes checkpoints. */
export interface CheckpointEvents {
  saved(step: number, path: string, seconds: number): void;
  missed(step: number, hasFailed: boolean, reason: string): void;
  warn(text: string): void;
}

/** Reports the outcome of each checkpoint to the coordinator and to Prometheus. */
export function checkpointEvents(link: ControlLink, metrics: WorkerMetrics): CheckpointEvents {
  return {
    saved(step, path, seconds) {
      metrics.checkpoint('saved', seconds);
      link.send('checkpointSaved', { step, path, seconds });
    },
    missed(step, hasFailed, reason) {
      metrics.checkpoint(hasFailed ? 'failed' : 'left out');
      link.send('checkpointMissed', { step, hasFailed, reason });
    },
    warn: (text) => link.send('note', { level: 'warn', text }),
  };
}
