import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { embed, evaluate, type ImageProgress, train, type TrainProgress } from 'circlet';
import { afterAll, describe, expect, it } from 'vitest';
import { temporaryPlace } from '../e2e/support/place.ts';
import { ENDLESS } from '../e2e/support/recipe.ts';

describe('the library', () => {
  const place = temporaryPlace();
  afterAll(() => place[Symbol.dispose]());
  const common = {
    workers: 1,
    threads: 1,
    skipEmbeddings: true,
    flags: ['--heartbeat-timeout=120', '--hang-timeout=120'],
  };
  const endless = place.recipe({ steps: ENDLESS, checkpointEvery: ENDLESS });

  it('stops on a signal with a checkpoint, resumes, evaluates and embeds', async () => {
    const stop = new AbortController();
    const steps: TrainProgress[] = [];
    const onProgress = (progress: TrainProgress) => {
      steps.push(progress);
      if (progress.step === 1) stop.abort();
    };
    const runDir = join(place.path, 'stopped');
    const stopped = await train({ ...common, recipe: endless, runDir, signal: stop.signal, onProgress });
    expect(stopped).toMatchObject({ complete: false, directory: runDir, steps: steps.length });

    const total = stopped.steps + 2;
    const run = await train({
      ...common,
      resume: runDir,
      steps: total,
      runDir: join(place.path, 'resumed'),
      onProgress,
    });
    expect(run).toMatchObject({ complete: true, steps: total, loss: steps.at(-1)?.loss });
    expect(steps.map(({ step }) => step)).toEqual([...Array(total).keys()]);

    const told: ImageProgress[] = [];
    const model = { model: run.directory, threads: 1, onProgress: (progress: ImageProgress) => told.push(progress) };
    expect((await evaluate(model)).map).toBeCloseTo(run.scores?.['map'] ?? NaN, 6);
    expect(told.at(-1)).toMatchObject({ numDone: told[0]?.numImages });
    const output = join(place.path, 'all.npy');
    expect(await embed({ ...model, images: place.data, output })).toMatchObject({ rows: 48, broken: 0, output });
    expect(told.at(-1)).toMatchObject({ numDone: 48 });
  });

  it('rejects with the code of the fault', async () => {
    await expect(train({ recipe: { epochs: 'many' } })).rejects.toMatchObject({ code: 'CIRCLET_RECIPE_INVALID' });
    await expect(train({ epoch: 3 } as never)).rejects.toThrow('--epochs');
    await expect(evaluate({ model: join(place.path, 'none') })).rejects.toMatchObject({ code: 'CIRCLET_WORKER_USAGE' });
  });

  it('rejects with the reason of a signal that aborts before there is a result', async () => {
    const reason = new Error('enough');
    const runDir = join(place.path, 'never');
    const stop = new AbortController();
    const training = train({
      ...common,
      recipe: endless,
      runDir,
      signal: stop.signal,
      onEvent: () => stop.abort(reason),
    });
    await expect(training).rejects.toBe(reason);
    expect(existsSync(runDir)).toBe(false);
    await expect(embed({ model: 'm', images: 'i', output: 'o.npy', signal: stop.signal })).rejects.toBe(reason);
  });

  it('stops the run and rejects when a callback throws', async () => {
    const fault = new Error('a bug of the caller');
    const onEvent = () => {
      throw fault;
    };
    await expect(train({ ...common, recipe: endless, runDir: join(place.path, 'thrown'), onEvent })).rejects.toBe(
      fault,
    );
  });
});
