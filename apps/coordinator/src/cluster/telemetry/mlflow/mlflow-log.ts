import { counted, messageOf } from '@circlet/common';
import { timestampMs } from '@circlet/common/internal/clocks';
import type { ControlMessage } from '@circlet/protocol';
import { type FinalReport, finalScalars, scalarsOf, type StepScalars } from '../scalars.ts';
import { mlflowClient, MlflowError, type MlflowTarget } from './client.ts';
import { isTaken, mlflowKey, openRun, type RunDescription } from './open-run.ts';

/** Sends a run's curves and scores to MLflow in the background. While the server is down, they wait in memory. */
export interface MlflowLog {
  message(message: ControlMessage): void;
  finish(report: FinalReport): void;
  /** Sends the rest within a time limit, and never rejects. Null leaves the run to another coordinator. */
  close(status: 'FINISHED' | 'KILLED' | 'FAILED' | null): Promise<void>;
}

export interface MlflowOptions {
  readonly target: MlflowTarget;
  /** Is called after the first step, when the workers have decided the recipe's automatic values. */
  readonly describe: () => RunDescription;
  readonly note: (text: string) => void;
  readonly warn: (text: string) => void;
}

interface Point extends StepScalars {
  readonly timestamp: number;
}

const SEND_INTERVAL_MS = 5_000;
/** A point has at most about ten values, and MLflow takes 1,000 in a request. */
const POINTS_IN_BATCH = 80;
/** Beyond this many waiting points, every second training step is dropped. */
const MAX_POINTS = 50_000;
/** At the end, the server has this long for each answer, and six times as long for all. */
const CLOSING_MS = 10_000;

export function mlflowLog({ target, describe, note, warn }: MlflowOptions): MlflowLog {
  const giveUp = new AbortController();
  const client = mlflowClient(target, giveUp.signal);
  let closingTimer: NodeJS.Timeout | undefined;
  const call = async <T>(endpoint: string, body?: object): Promise<T> => {
    const answer = await client<T>(endpoint, body);
    closingTimer?.refresh();
    return answer;
  };
  let waiting: Point[] = [];
  let runId: string | null = null;
  let owners: RunDescription['owners'];
  let sending: Promise<void> | null = null;
  let failure: string | null = null;
  const warned = new Set<string>();
  const warnOnce = (text: string): void => {
    if (!warned.has(text)) warn(text);
    warned.add(text);
  };

  function add(scalars: StepScalars | null): void {
    if (scalars === null) return;
    if (waiting.push({ ...scalars, timestamp: timestampMs() }) <= MAX_POINTS) return;
    waiting = waiting.filter(({ group }, index) => group !== 'train' || index % 2 === 0);
    warnOnce(`MLflow at ${target.url} is far behind, so its training curves will lack some steps.`);
  }

  async function sendWaiting(): Promise<void> {
    while (runId === null || (await isTaken(call, runId, owners))) {
      const description = describe();
      const { run_id, experiment_id } = await openRun(call, description);
      [runId, owners] = [run_id, description.owners];
      note(`MLflow has this run at ${target.url}/#/experiments/${experiment_id}/runs/${run_id}`);
    }
    do {
      const batch = waiting.splice(0, POINTS_IN_BATCH);
      await call('runs/log-batch', { run_id: runId, metrics: batch.flatMap(metricsOf) }).catch((error: unknown) => {
        // Sending the same values again would not help.
        if (error instanceof MlflowError && error.code === 'INVALID_PARAMETER_VALUE')
          return warnOnce(`MLflow at ${target.url} refuses some values: ${error.message}`);
        waiting = [...batch, ...waiting];
        throw error;
      });
    } while (waiting.length >= POINTS_IN_BATCH);
  }

  const timer = setInterval(() => {
    if (waiting.length === 0) return;
    sending ??= sendWaiting()
      .then(() => {
        if (failure !== null) note(`MLflow at ${target.url} answers again.`);
        failure = null;
      })
      .catch((error: unknown) => {
        const isNews = failure === null && closingTimer === undefined;
        failure = reasonOf(error);
        if (isNews)
          warn(
            `cannot log to MLflow at ${target.url}: ${failure}. Training goes on, and the values are sent when it works.`,
          );
      })
      .finally(() => (sending = null));
  }, SEND_INTERVAL_MS).unref();

  return {
    message: (message) => add(scalarsOf(message)),
    finish(report) {
      const final = finalScalars(report);
      // The best checkpoint of a fork may be its parent's, which this step shows.
      add(final && { ...final, scalars: { ...final.scalars, modelStep: report.modelStep ?? NaN } });
    },
    async close(status) {
      clearInterval(timer);
      closingTimer = setTimeout(() => giveUp.abort(), CLOSING_MS);
      const limit = setTimeout(() => giveUp.abort(), 6 * CLOSING_MS);
      try {
        await sending;
        if (runId === null && waiting.length === 0) return;
        // The scores matter most, so they go first.
        waiting.sort((a, b) => Number(a.group === 'train') - Number(b.group === 'train'));
        while (waiting.length > 0) await sendWaiting();
        if (status !== null) await call('runs/update', { run_id: runId, status, end_time: timestampMs() });
      } catch (error) {
        const reason = giveUp.signal.aborted ? 'it does not answer in time' : reasonOf(error);
        const numSteps = new Set(waiting.map(({ step }) => step)).size;
        warn(
          `MLflow at ${target.url} lacks the end of this run and the values of ${counted(numSteps, 'step')}: ${reason}. The run's folder has all of them.`,
        );
      } finally {
        [closingTimer, limit].forEach(clearTimeout);
      }
    },
  };
}

function metricsOf({ group, step, scalars, timestamp }: Point): object[] {
  const measured = Object.entries(scalars).filter(([, value]) => Number.isFinite(value));
  return measured.map(([name, value]) => ({ key: mlflowKey(`${group}/${name}`), value, step, timestamp }));
}

/** `fetch` says only "fetch failed", and has the system's error as its cause. */
function reasonOf(error: unknown): string {
  const { cause } = error as { cause?: { code?: string; message?: string } };
  return cause?.message || cause?.code || messageOf(error);
}
