import type { Style } from '@circlet/common';
import {
  type Audit,
  describePositions,
  type GenerationHistory,
  type PositionPlan,
  type RecordOf,
} from '@circlet/ledger';
import { readable } from '@circlet/protocol';

/** Each list shows at most this many lines. `--json` has all entries. */
const MAX_LINES = 20;

/**
 * Formats the audit of a run's ledger: the verdict first, then the details. A position is an index into the sampler's
 * stream of samples, and a generation is a stretch of training with the same workers. `refused` lists the batches
 * skipped as non-finite, and `replaced` the corrupt images for which others were trained.
 */
export function formatAudit(audit: Audit, style: Style): string {
  const { plan, generations, findings, refused: nonFiniteBatches, replaced, tornBytes, abandonedPositions } = audit;
  const abandoned = `${abandonedPositions} samples were trained after the checkpoint that the run resumed from`;
  return [
    style.bold(verdict(audit)),
    ...shortened(findings.map(({ text }) => `  ${style.warning(text)}`)),
    '',
    ...(plan === null ? [] : planLines(plan)),
    ...generations.map((history, index, all) => generationLine(history, all[index + 1])),
    ...resizeLines(generations),
    row('trained', `${audit.steps} steps and ${audit.trainedPositions} samples are in the weights`),
    ...(abandonedPositions === 0 ? [] : [row('abandoned', abandoned)]),
    ...(tornBytes === 0 ? [] : [row('torn', `${tornBytes} bytes of a partly written record were skipped`)]),
    ...(plan === null ? [] : shortened(nonFiniteBatches.map((batch) => nonFiniteLine(plan, batch)))),
    ...shortened(corruptImageLines(replaced)),
  ].join('\n');
}

function verdict({ isProven, findings, refused: nonFiniteBatches, steps }: Audit): string {
  if (isProven) return `Proven: every planned sample was trained exactly once${nonFiniteClause(nonFiniteBatches)}.`;
  const isExactSoFar = findings.every(({ kind }) => kind === 'unfinished');
  return isExactSoFar && steps > 0
    ? `Not proven: training has not finished. Every sample of the first ${steps} steps was trained exactly once.`
    : 'Not proven: the ledger does not show that every planned sample was trained exactly once.';
}

function nonFiniteClause({ length }: Audit['refused']): string {
  if (length === 0) return '';
  const batches = length === 1 ? '1 non-finite batch, which was' : `${length} non-finite batches, which were`;
  return `, except for ${batches} skipped and made up for at the end`;
}

function nonFiniteLine(plan: PositionPlan, { positions, notFinite }: RecordOf<'refused'>): string {
  return row('non-finite', `${describePositions(plan, positions)}: ${notFinite.join(' and ')} not finite`);
}

function planLines(plan: PositionPlan): string[] {
  const { sampler, seed, globalBatch, totalSteps, stepsPerEpoch, numImages, dataFingerprint } = plan;
  const order =
    typeof sampler === 'string'
      ? sampler
      : `P ${sampler.P} × K ${sampler.K}${sampler.cameras === true ? ' × cameras' : ''}${sampler.everyImage === true ? ', everyImage' : ''}`;
  return [
    row('plan', `${totalSteps} steps of ${globalBatch} samples, ${stepsPerEpoch} per epoch, ${order}, seed ${seed}`),
    row('data', `${numImages} training images, ${dataFingerprint.slice(0, 16)}`),
  ];
}

/** The proof is about positions, whose images depend on the batch size. */
function resizeLines(generations: readonly GenerationHistory[]): string[] {
  return generations.flatMap(({ step, plan }, index) => {
    const before = generations[index - 1]?.plan.globalBatch ?? plan.globalBatch;
    if (before === plan.globalBatch) return [];
    const effect = plan.sampler === 'shuffled' ? 'may repeat less than a batch' : 'is drawn anew from there';
    return row('batch', `${before} samples became ${plan.globalBatch} at step ${step}, so that epoch ${effect}`);
  });
}

function generationLine(history: GenerationHistory, next: GenerationHistory | undefined): string {
  const { run, generation, folder, workers, step, endStep, ended, abandoned } = history;
  const stepRange = step === endStep ? `no step after ${step}` : `steps ${step} to ${endStep - 1}`;
  const discarded = abandoned === null ? '' : `; positions ${abandoned[0]} to ${abandoned[1] - 1} were discarded`;
  const name = generation === 1 ? `run ${run}` : `run ${run}.${generation}`;
  const workersText = `${workers} worker${workers === 1 ? '' : 's'}`;
  const end = next?.run === run ? 'the next generation continues' : (ended ?? 'no end recorded');
  return row(name, `${folder}, ${workersText}: ${stepRange}${discarded}; ${end}`);
}

/** Formats one line for each corrupt image, however often it was replaced. */
function corruptImageLines(replaced: readonly RecordOf<'replaced'>[]): string[] {
  const byImage = new Map<string, RecordOf<'replaced'>[]>();
  for (const record of replaced) {
    const records = byImage.get(record.image);
    if (records === undefined) byImage.set(record.image, [record]);
    else records.push(record);
  }
  return [...byImage].map(([image, [first, ...others]]) => {
    const more = others.length === 0 ? '' : `, and at ${others.length} more`;
    const replacement = `first replaced by ${first?.replacement} at position ${first?.position}${more}`;
    return row('skipped', `${image}, ${replacement}: ${first?.reason}`);
  });
}

function shortened(lines: readonly string[]): string[] {
  const numHidden = lines.length - MAX_LINES;
  return numHidden > 0
    ? [...lines.slice(0, MAX_LINES), `  There are ${numHidden} more; --json lists all.`]
    : [...lines];
}

function row(title: string, text: string): string {
  // The text comes from the ledger file, so control characters are escaped.
  return `${title.padEnd(11)}${readable(text, 800)}`;
}
