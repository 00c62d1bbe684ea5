import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { until } from '../support/deadline.ts';
import { writeModel } from '../support/model.ts';
import { type Place, temporaryPlace } from '../support/place.ts';
import { circlet, type RunningProgram, untilAllGone, worker } from '../support/program.ts';

/** Of 8 images each: just enough for a report with everything. */
const STEPS = 125;

function launch(place: Place): RunningProgram {
  const args = [`--recipe=${place.recipe({ steps: STEPS })}`, '--workers=1', '--threads=1', '--run-dir=run'];
  return circlet(['launch', ...args], { cwd: place.path });
}

describe.concurrent('the report at the end of a run', () => {
  it('includes the embedding results on held-out images', async () => {
    using place = temporaryPlace();
    await using program = launch(place);
    expect(await program.ended).toMatchObject({ code: 0, stderr: '' });
    const files = readdirSync(join(place.path, 'run/report'));
    for (const name of ['loss', 'roc', 'cmc', 'distributions', 'pca', 'umap', 'best']) {
      expect(files).toEqual(expect.arrayContaining([`${name}.svg`, `${name}.png`]));
    }
    expect(JSON.parse(readFileSync(join(place.path, 'run/summary.json'), 'utf8'))).toHaveProperty('untrained.cmc');
    expect(readFileSync(join(place.path, 'run/report/index.html'), 'utf8')).toContain('before training');
    await untilAllGone(program);
  });

  it('is written without the embedding results after a Ctrl-C', async () => {
    using place = temporaryPlace();
    await using program = launch(place);
    await until('the process that embeds images for the report', program.processes, (all) => {
      expect(program.child.exitCode, program.output).toBeNull();
      return all.some(({ command }) => command.includes('main.js summarise'));
    });
    program.child.kill('SIGINT');
    expect((await program.ended).code).toBe(0);
    expect(JSON.parse(readFileSync(join(place.path, 'run/report.json'), 'utf8'))).toMatchObject({
      complete: true,
      steps: STEPS,
    });
    const files = readdirSync(join(place.path, 'run/report'));
    expect(files).toEqual(expect.arrayContaining(['index.html', 'loss.png']));
    expect(files).not.toContain('roc.svg');
    expect(existsSync(join(place.path, 'run/summary.json'))).toBe(false);
    await untilAllGone(program);
  });
});

it('the untrained baseline is the same network with its initial weights', async () => {
  using place = temporaryPlace();
  const summaryOf = async (run: string): Promise<Record<'scores' | 'untrained', { conventions: string[] }>> => {
    const args = ['summarise', `--model=${run}`, '--out=summary.json', '--threads=1'];
    await using program = worker(args, { cwd: place.path });
    expect(await program.ended).toMatchObject({ code: 0, stderr: '' });
    return JSON.parse(readFileSync(join(place.path, 'summary.json'), 'utf8')) as Awaited<ReturnType<typeof summaryOf>>;
  };
  // Models that were never trained: with the weights of the recipe's seed, of another one, and of a file that the recipe names.
  const [ofSeed, another] = [join(place.path, 'of-seed'), join(place.path, 'another')];
  await writeModel(ofSeed, place.recipe({ steps: 1, more: 'seed: 5' }), 5);
  await writeModel(another, place.recipe({ steps: 1, more: 'seed: 5' }), 6);
  const own = await summaryOf('of-seed');
  // These models have no training record, and the first convention of their scores says so.
  const [warning, ...conventions] = own.scores.conventions;
  expect(warning).toMatch(/^trainedClasses: it is unknown/);
  expect(own.untrained).toEqual({ ...own.scores, conventions });
  const other = await summaryOf('another');
  expect(other.untrained).toEqual(own.untrained);
  expect(other.scores).not.toEqual(own.scores);
});
