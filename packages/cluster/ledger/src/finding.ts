import { batchAt } from './plan.ts';
import type { PositionPlan, Range } from './record.ts';

/**
 * One problem that the audit found in the ledger, the log of which samples a job has trained. A position is a sample's
 * index in the sampler's stream. A step survives unless resuming from an older checkpoint rolled it back. A generation
 * is one set of workers, which lasts until one joins or leaves.
 */
export interface Finding {
  readonly kind:
    /** The file's bytes differ from those that were written. */
    | 'damaged'
    /** The recipe, data or seed differ from those that were trained on. */
    | 'plan'
    /** A record cannot follow the one before it. */
    | 'order'
    /** No surviving step trained these planned positions. */
    | 'gap'
    /** Several surviving steps trained these positions. */
    | 'duplicate'
    /** The positions are outside the plan, or attributed to a generation that did not train them. */
    | 'foreign'
    /** Training has not finished. */
    | 'unfinished';
  readonly text: string;
  readonly positions?: Range;
}

/** Returns text such as `positions 120 to 143 (epoch 3, batch 0 to epoch 3, batch 2)`. */
export function describePositions(plan: PositionPlan, [begin, end]: Range): string {
  const from = batchName(plan, begin);
  const to = batchName(plan, end - 1);
  const which = end - begin === 1 ? `position ${begin}` : `positions ${begin} to ${end - 1}`;
  return `${which} (${from === to ? from : `${from} to ${to}`})`;
}

/** Names a position's epoch and its batch in that epoch, which both count from 0. */
function batchName(plan: PositionPlan, position: number): string {
  const [batch, { stepsPerEpoch }] = [batchAt(plan, position), plan];
  return `epoch ${Math.floor(batch / stepsPerEpoch)}, batch ${batch % stepsPerEpoch}`;
}
