import { cpSync, existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, describe, expect, it } from 'vitest';
import { temporaryPlace } from '../e2e/support/place.ts';
import { circlet, start, workspace } from '../e2e/support/program.ts';
import { launch, reportOf, succeeded } from '../e2e/support/runs.ts';

const examples = join(workspace, 'examples');
const place = temporaryPlace();
afterAll(() => place[Symbol.dispose]());

// commands.long.test.ts runs train.mjs and layers-model.mjs.
describe('the examples', () => {
  it.each(readdirSync(examples))('are short: %s', (name) => {
    const { length } = readFileSync(join(examples, name), 'utf8').trimEnd().split('\n');
    expect(length).toBeLessThanOrEqual(name === 'data-parallel.mjs' ? 90 : 40);
  });

  it('train with the loss alone', async () => {
    await using program = start(process.execPath, [join(examples, 'loss-alone.mjs')], { cwd: place.path });
    const { code, stdout } = await program.ended;
    const [first = NaN, last = NaN] = stdout.match(/\d+\.\d+/g)?.map(Number) ?? [];
    expect(code).toBe(0);
    expect(last).toBeLessThan(first / 2);
  });

  it('train a custom model, loss and data set, and the stored recipe loads no code', async () => {
    const folder = join(place.path, 'mine');
    cpSync(examples, folder, { recursive: true });
    await using program = launch(place, [
      '--recipe=mine/recipe.yaml',
      '--workers=1',
      '--run-dir=run',
      '--skip-embeddings',
    ]);
    await succeeded(program);
    // The untrained network has an mAP@R of 0.4, although its Recall@1 is 0.9.
    expect((reportOf(program)?.['scores'] as { mapAtR: number }).mapAtR).toBeGreaterThan(0.9);

    const [model, trace] = [join(folder, 'own-model.mjs'), join(place.path, 'imported')];
    writeFileSync(model, `(await import('node:fs')).writeFileSync(${JSON.stringify(trace)}, '');`);
    for (const args of [
      ['launch', '--resume=run'],
      ['evaluate', '--model=run'],
      ['export', '--model=run', '--format=onnx', '--out=x'],
    ]) {
      await using refused = circlet(args, { cwd: place.path });
      expect(await refused.ended).toMatchObject({
        code: 2,
        stderr: expect.stringContaining(`--plugin=${model}`) as string,
      });
    }
    expect(existsSync(trace)).toBe(false);
  });
});
