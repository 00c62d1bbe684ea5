import { appendFileSync, copyFileSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { auditOf } from './support/audit.ts';
import { writeImageFolder } from './support/images.ts';
import { type Place, temporaryPlace } from './support/place.ts';
import { circlet, kill, type LiveProcess, type RunningProgram, untilAllGone } from './support/program.ts';
import { ENDLESS } from './support/recipe.ts';
import { checkpointsOf, launch, run, stop, workersOf } from './support/runs.ts';

// A job of three runs: a worker of the first is killed and it is stopped, the coordinator of the second is killed, that of the third
// too, but another takes over and comes to its end.

const GLOBAL_BATCH = 8;
const LEDGER = 'ledger.jsonl';

/** A line of refused.jsonl. */
interface RefusedLine {
  readonly step: number;
  readonly batch: number;
  readonly rank: number;
  readonly notFinite: readonly string[];
  readonly images: readonly string[];
}

async function savesTwice(program: RunningProgram): Promise<void> {
  await program.logged({ event: 'checkpoint saved' });
  await program.logged({ event: 'checkpoint saved' });
}

/** A copy of a run's ledger and recipe, with the ledger's lines changed. */
function doctored(place: Place, from: string, name: string, change: (lines: string[]) => string[]): string {
  mkdirSync(join(place.path, name));
  copyFileSync(join(place.path, from, 'recipe.yaml'), join(place.path, name, 'recipe.yaml'));
  const lines = readFileSync(join(place.path, from, LEDGER), 'utf8').split(/(?<=\n)/);
  writeFileSync(join(place.path, name, LEDGER), change(lines).join(''));
  return name;
}

describe('circlet audit', () => {
  it('proves a job whose worker and coordinator were killed, and not one whose ledger was doctored', async () => {
    using place = temporaryPlace();
    const broken = join(place.data, 'class-00/1.pgm');
    writeFileSync(broken, 'no image');
    // The schedule is that of all epochs; how far each run goes is said on its command line.
    const recipe = place.recipe({ steps: ENDLESS });

    await using first = launch(place, [`--recipe=${recipe}`, '--workers=2', '--run-dir=first', '--min-dwell=3600']);
    await savesTwice(first);
    kill((workersOf(first)[0] as LiveProcess).pid);
    await first.logged({ event: 'generation committed' });
    await stop(first);
    await untilAllGone(first);
    const afterFirst = await auditOf(place, 'first');
    expect(afterFirst.code).toBe(1);
    expect(afterFirst.kinds).toEqual(['unfinished']);
    // The one that was killed may have applied and reported a step whose last bucket the other never got.
    const goneOnAt = (afterFirst.generations[1]?.step ?? NaN) * GLOBAL_BATCH;
    const abandoned: unknown = expect.toBeOneOf([null, [goneOnAt, goneOnAt + GLOBAL_BATCH]]);
    expect(afterFirst.generations).toMatchObject([
      { run: 1, workers: 2, step: 0, abandoned: null, ended: null },
      { run: 1, workers: 1, abandoned, ended: 'stopped' },
    ]);

    // From the oldest checkpoint that is left: the steps after it were trained for nothing.
    const [oldest = ''] = checkpointsOf(place, 'first');
    const from = Number(oldest.slice('step-'.length));
    const checkpoint = `--resume=first/checkpoints/${oldest}`;
    // Its worker is not to look for another coordinator.
    await using second = launch(place, [checkpoint, '--workers=1', '--coordinator-wait=0']);
    // From the first one on it is the latest run.
    await savesTwice(second);
    kill(second.pid);
    await untilAllGone(second);
    const latest = 'runs/latest';
    const afterSecond = await auditOf(place, latest);
    expect(afterSecond.code).toBe(1);
    expect(afterSecond.kinds).toEqual(['unfinished']);
    // As a record that was being written.
    appendFileSync(join(place.path, latest, LEDGER), '{"chain":"0123456789abcdef","kind":"trai');

    const last = checkpointsOf(place, latest).at(-1);
    const resumedAt = Number(last?.slice('step-'.length));
    const steps = resumedAt + 67;
    await using third = launch(place, [`--resume=${latest}`, '--workers=2', `--steps=${steps}`]);
    await savesTwice(third);
    kill(third.pid);
    await third.ended;
    await using successor = circlet(['take-over'], { cwd: place.path });
    expect(await successor.ended).toMatchObject({ code: 0, stderr: '' });

    const audit = await auditOf(place, latest);
    expect(audit.findings).toEqual([]);
    expect(audit).toMatchObject({ isProven: true, steps, trainedPositions: steps * GLOBAL_BATCH });
    expect(audit.code).toBe(0);
    const [, one, two, three] = audit.generations;
    expect(audit.generations.map(({ workers, ended }) => [workers, ended])).toEqual([
      [2, null],
      [1, 'stopped'],
      [1, null],
      [2, 'complete'],
    ]);
    expect(one?.endStep).toBeGreaterThan(from);
    expect(two).toMatchObject({ step: from, abandoned: [from * GLOBAL_BATCH, (one?.endStep ?? 0) * GLOBAL_BATCH] });
    expect(three).toMatchObject({ step: resumedAt, endStep: steps });
    // The sampler visits every class of an epoch, and this one image of two or four of its class sooner or later.
    expect(new Set(audit.replaced.map(({ image }) => image))).toEqual(new Set(['class-00/1.pgm']));
    expect(audit.replaced.every(({ replacement }) => /^class-00\/[023]\.pgm$/.test(replacement))).toBe(true);

    // The text for people names the same things.
    expect(await run(place, ['audit', latest])).toMatch(/class-00\/1\.pgm.*class-00\/[023]\.pgm/);

    const changes: readonly [name: string, change: (lines: string[]) => string[], kinds: readonly string[]][] = [
      ['nothing', (lines) => lines, []],
      ['dropped', (lines) => lines.toSpliced(2, 1), ['damaged', 'unfinished']],
      ['twice', (lines) => lines.toSpliced(3, 0, lines[2] as string), ['damaged', 'unfinished']],
      ['edited', (lines) => lines.map((line) => line.replace('"workers":1', '"workers":2')), ['damaged', 'unfinished']],
      ['cut off', (lines) => lines.slice(0, -1), ['unfinished']],
    ];
    for (const [name, change, expected] of changes) {
      const result = await auditOf(place, doctored(place, latest, name, change));
      expect([name, result.code, result.kinds]).toEqual([name, expected.length > 0 ? 1 : 0, expected]);
    }
    // Another seed is another order: what was trained is not what this recipe plans.
    const own = join(
      place.path,
      doctored(place, latest, 'reseeded', (lines) => lines),
      'recipe.yaml',
    );
    writeFileSync(own, readFileSync(own, 'utf8').replace(/^seed: 1$/m, 'seed: 2'));
    const reseeded = await auditOf(place, 'reseeded');
    expect([reseeded.code, reseeded.kinds]).toEqual([1, ['plan']]);
  });

  // The 24 training images fill four batches of 6, and with the second set's 16 they fill five batches of 8.
  it.each([
    ['every image is visited once', () => ['data.sampler={ P: 2, K: 3, everyImage: true }', 'batch.global=6'], 3],
    ['the first data set has a weight', (more: string) => ['data.weight=2', `data.more=[{ source: ${more} }]`], 8],
    ['a second data set has a weight', (more: string) => [`data.more=[{ source: ${more}, weight: 2 }]`], 7],
  ])('proves a run whose epochs have another length because %s', async (_why, settings, stepsPerEpoch) => {
    using place = temporaryPlace();
    const more = writeImageFolder(join(place.path, 'more'), { classes: 4, imagesPerClass: 4 });
    const flags = settings(more).map((setting) => `--set=${setting}`);
    await run(place, ['launch', `--recipe=${place.recipe({ steps: 8 })}`, '--workers=1', '--run-dir=run', ...flags]);
    expect(await auditOf(place, 'run')).toMatchObject({ code: 0, findings: [], steps: 8, plan: { stepsPerEpoch } });
  });

  it('names the batches that no worker applied, as the run does with their images', async () => {
    using place = temporaryPlace();
    const recipe = place.recipe({ steps: 20, checkpointEvery: 1 });
    const settings = ['optimizer.learningRate=1e30', 'optimizer.maxRefused=3'].map((setting) => `--set=${setting}`);
    const args = [`--recipe=${recipe}`, '--workers=2', ...settings, '--run-dir=diverged'];
    await using program = launch(place, args);
    const { code, stderr } = await program.ended;
    expect(code).toBe(1);
    const step = place.events('diverged').find(({ event }) => event === 'batch refused')?.step ?? NaN;
    const evidence = join(place.path, 'diverged/refused.jsonl');
    expect(stderr).toContain(evidence);
    const lines = readFileSync(evidence, 'utf8')
      .trimEnd()
      .split('\n')
      .map((line) => JSON.parse(line) as RefusedLine);
    // What each of two ranks had of three batches, and no word is missing.
    const expected = [0, 1, 2].flatMap((more) => [0, 1].map((rank) => `${step + more} ${rank}`));
    expect(lines.map(({ batch, rank }) => `${batch} ${rank}`).toSorted()).toEqual(expected.toSorted());
    for (const { images, notFinite, ...line } of lines) {
      expect(line.step).toBe(step);
      expect(images.length).toBe(GLOBAL_BATCH / 2);
      expect(images.every((image) => /^class-\d\d\/\d\.pgm$/.test(image))).toBe(true);
      expect(notFinite.length).toBeGreaterThan(0);
    }

    const audit = await auditOf(place, 'diverged');
    expect(audit).toMatchObject({ code: 1, kinds: ['unfinished'] });
    const first = step * GLOBAL_BATCH;
    expect(audit.refused.map(({ positions }) => positions)).toEqual(
      [0, 1, 2].map((more) => [first + more * GLOBAL_BATCH, first + (more + 1) * GLOBAL_BATCH]),
    );
    expect(audit.trainedPositions).toBe(first);
  });
});
