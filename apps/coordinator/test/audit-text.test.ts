import { styleFor } from '@circlet/common';
import { auditLedger } from '@circlet/ledger';
import { Job, recipeOf, stored } from '@circlet/testing/ledger';
import { describe, expect, it } from 'vitest';
import { formatAudit } from '../src/cli/output/audit-text.ts';

const recipe = recipeOf(100);

/** Builds a ledger in which every second step first skips a batch, and every fourth position has a corrupt image. */
function textOf(steps: number, { refuses = false, how = 'complete' as 'complete' | 'failed' } = {}): string {
  const job = new Job(recipe);
  const keeper = job.begin(0, 0);
  let batch = 0;
  for (let step = 0; step < steps; step++) {
    if (refuses && step % 2 === 0) keeper.refused({ step, batch: batch++, loss: 1, gradientNorm: Number.NaN });
    keeper.replaced([
      { position: batch * 4, image: `broken-${step % 25}`, replacement: `whole-${step}`, reason: 'no image' },
    ]);
    keeper.trained({ step, batch: batch++ });
  }
  keeper.end(how);
  return formatAudit(auditLedger(recipe, stored(job.close())), styleFor({}, {}));
}

describe('formatAudit', () => {
  it('starts with the verdict, and lists each corrupt image once with its first replacement', () => {
    const lines = textOf(100).split('\n');
    expect(lines[0]).toBe('Proven: every planned sample was trained exactly once.');
    expect(lines).toContain('plan       100 steps of 4 samples, 3 per epoch, P 2 × K 2, seed 1');
    expect(lines).toContain('data       13 training images, f');
    expect(lines).toContain('run 1      run, 2 workers: steps 0 to 99; complete');
    expect(lines).toContain('trained    100 steps and 400 samples are in the weights');
    expect(lines).toContain('skipped    broken-3, first replaced by whole-3 at position 12: no image');
    expect(lines.filter((line) => line.startsWith('skipped')).length).toBe(20);
    expect(lines.at(-1)).toBe('  There are 5 more; --json lists all.');
  });

  it('lists twenty skipped batches after the verdict, and counts the rest', () => {
    const lines = textOf(100, { refuses: true }).split('\n');
    expect(lines[0]).toBe(
      'Proven: every planned sample was trained exactly once, except for 50 non-finite batches, which were skipped and made up for at the end.',
    );
    const refused = lines.filter((line) => line.startsWith('non-finite'));
    expect(refused[1]).toBe('non-finite positions 12 to 15 (epoch 1, batch 0): gradient not finite');
    expect(refused.length).toBe(20);
    expect(lines).toContain('  There are 30 more; --json lists all.');
  });

  it('reports how many steps are proven when training is unfinished', () => {
    const [verdict, finding] = textOf(40, { how: 'failed' }).split('\n');
    expect(verdict).toBe(
      'Not proven: training has not finished. Every sample of the first 40 steps was trained exactly once.',
    );
    expect(finding).toBe('  the last run failed: 40 of 100 steps were trained');
  });
});
