import { GLOBAL_BATCH, Job, recipeOf } from '@circlet/testing/ledger';
import * as fc from 'fast-check';

export const TOTAL = 20;
export const recipe = recipeOf(TOTAL);

/** What happens to a run: so many steps, then its coordinator is killed or sees a worker die, and how far back the next goes. */
interface RunScript {
  readonly steps: number;
  readonly end: 'killed' | 'failed' | 'stopped';
  /** Steps between its last checkpoint and its end, at most. */
  readonly lost: number;
  /** Batches that are refused before the n-th step. */
  readonly refusedBefore: readonly number[];
}

interface Rehearsal {
  readonly text: string;
  /** Position → how often its training is in the final weights: counted one by one, with nothing of the ledger's own. */
  readonly counts: ReadonlyMap<number, number>;
  readonly numRefused: number;
}

/** Lives a job as coordinator and workers would, with a checkpoint at every settled step. */
export function live(scripts: readonly RunScript[], completes: boolean): Rehearsal {
  const job = new Job(recipe);
  // Where a checkpoint is: the batches in its weights, and those refused before it.
  let saved = { step: 0, batch: 0, trained: [] as number[], refused: [] as number[] };
  const last: RunScript = { steps: completes ? TOTAL : 3, end: 'killed', lost: 0, refusedBefore: [] };
  for (const script of [...scripts, last]) {
    const keeper = job.begin(saved.step, saved.batch);
    let now = { ...saved };
    for (let count = 0; count < script.steps && now.step < TOTAL; count++) {
      if (script.refusedBefore.includes(count)) {
        keeper.refused({ step: now.step, batch: now.batch, loss: Number.NaN, gradientNorm: 1 });
        now = { ...now, batch: now.batch + 1, refused: [...now.refused, now.batch] };
      }
      keeper.replaced([
        { position: now.batch * GLOBAL_BATCH + 1, image: `a${now.batch}`, replacement: 'b', reason: 'torn' },
      ]);
      keeper.trained({ step: now.step, batch: now.batch });
      now = { ...now, step: now.step + 1, batch: now.batch + 1, trained: [...now.trained, now.batch] };
      if (count < script.steps - script.lost) {
        keeper.record();
        saved = now;
      }
    }
    if (script === last && completes) keeper.end('complete');
    else if (script.end !== 'killed') keeper.end(script.end);
    job.close();
    if (script === last) saved = now;
  }
  const counts = new Map<number, number>();
  for (const batch of saved.trained) {
    for (let index = 0; index < GLOBAL_BATCH; index++) {
      const position = batch * GLOBAL_BATCH + index;
      counts.set(position, (counts.get(position) ?? 0) + 1);
    }
  }
  return { text: job.text, counts, numRefused: saved.refused.length };
}

const script: fc.Arbitrary<RunScript> = fc.record({
  steps: fc.nat(6),
  end: fc.constantFrom('killed', 'failed', 'stopped'),
  lost: fc.nat(6),
  refusedBefore: fc.constant([]),
});
export const scripts = fc.array(script, { maxLength: 4 });
export const withRefusals = fc.array(
  script.chain((one) => fc.subarray([0, 2, 4]).map((refusedBefore) => ({ ...one, refusedBefore }))),
  { maxLength: 4 },
);
