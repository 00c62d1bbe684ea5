import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { naming } from '@circlet/testing/matchers';
import { describe, expect, it } from 'vitest';
import { temporaryPlace } from './support/place.ts';
import { circlet } from './support/program.ts';
import { launch, reportOf, succeeded } from './support/runs.ts';

describe('a run that cannot learn', () => {
  it('is warned of by --check, at the start, after five steps and in the closing lines', async () => {
    using place = temporaryPlace();
    const recipe = place.recipe({ steps: 6, losses: '[{ kind: pair-circle, gamma: 0.4, margin: 80 }]' });
    const outputOf = async (...flags: string[]): Promise<string> => {
      await using program = circlet(['launch', `--recipe=${recipe}`, '--threads=1', ...flags], { cwd: place.path });
      const { code, stdout, stderr } = await program.ended;
      expect(code).toBe(0);
      return stdout + stderr;
    };
    const uneven = ['--workers=3', '--set=batch.microBatchSize=2'];
    expect(await outputOf('--check', ...uneven)).toMatch(/gamma and margin swapped[^]*33%.*--batch-size=6 /);

    const output = await outputOf('--workers=1', '--run-dir=run');
    expect(output).toContain('gamma and margin swapped');
    expect(output).toMatch(/learns nothing[^]*^Trained 6 steps[^]*learns nothing/m);
    const report = JSON.parse(readFileSync(join(place.path, 'run/report.json'), 'utf8')) as object;
    expect(report).toMatchObject({ warnings: [naming('learns nothing')] });
  });

  it('is warned of when a class-level loss collapses the embeddings of all ranks', async () => {
    using place = temporaryPlace();
    const recipe = place.recipe({ steps: 30, losses: '[{ kind: class-circle, gamma: 256, margin: 0.25 }]' });
    await using program = launch(place, [`--recipe=${recipe}`, '--workers=2', '--lr=1000', '--run-dir=run']);
    await succeeded(program);
    expect(place.events('run')).toContainEqual(expect.objectContaining({ event: 'embeddings collapsed' }));
    expect(reportOf(program)).toMatchObject({ warnings: [naming('collapsed')] });
  });
});
