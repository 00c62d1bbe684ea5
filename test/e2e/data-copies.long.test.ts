import { copyFileSync, cpSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { hostname } from 'node:os';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { naming } from '../../vitest.matchers.ts';
import { beginsWith } from '../cluster/support/attempts.ts';
import { temporaryPlace } from './support/place.ts';
import { kill, worker } from './support/program.ts';
import { ENDLESS } from './support/recipe.ts';
import { coordinatorFlagOf, launch, recorded, serve, stop, succeeded } from './support/runs.ts';

it('refuses a differing copy of the data at the start and later, and never its own checkpoint', async () => {
  using place = temporaryPlace();
  const [equal, stale] = ['equal', 'stale'].map((name) => join(place.path, name)) as [string, string];
  for (const copy of [equal, stale]) cpSync(place.data, copy, { recursive: true });
  // One byte of one image differs, so all names and sizes are the same.
  const folder = readdirSync(stale)[3] as string;
  const image = `${folder}/${readdirSync(join(stale, folder))[1]}`;
  const bytes = readFileSync(join(stale, image));
  writeFileSync(join(stale, image), bytes.fill(bytes.at(-1) === 1 ? 2 : 1, bytes.length - 1));
  const recipe = place.recipe({ steps: ENDLESS, checkpointEvery: 5 });
  const joining = (flag: string, data: string) =>
    worker(['join', flag, '--threads=1', `--data=${data}`], { cwd: place.path });

  await using mixed = serve(place, [`--recipe=${recipe}`, '--workers=2', '--run-dir=mixed']);
  await using _good = joining(await coordinatorFlagOf(mixed), equal);
  await using _bad = joining(await coordinatorFlagOf(mixed), stale);
  expect((await mixed.ended).code, mixed.output).toBe(2);
  expect(mixed.output).toContain(`on ${hostname()} see different data: the image ${image} differs`);

  const flags = ['--workers=1', '--set=batch.microBatchSize=4', '--min-dwell=0', '--worker-wait=600'];
  await using job = serve(place, [`--recipe=${recipe}`, '--run-dir=job', ...flags]);
  const flag = await coordinatorFlagOf(job);
  await using first = joining(flag, equal);
  await job.logged(beginsWith(1));
  await using late = joining(flag, stale);
  expect(await late.ended).toMatchObject({ code: 1, stderr: naming(image) });

  // The job returns to its checkpoint on the copy that it has checked, although an image has changed since.
  await recorded(place, 'job', job, { event: 'checkpoint saved' });
  first.processes().forEach(({ pid }) => kill(pid));
  copyFileSync(join(stale, image), join(equal, image));
  await using alone = joining(flag, stale);
  expect(await alone.ended).toMatchObject({ code: 1, stderr: naming('trained on') });
  await using _replacement = joining(flag, equal);
  await job.logged(({ event, reason }) => event === 'generation formed' && String(reason).includes('trained on'));
  await job.logged(beginsWith(1));
  const steps = await stop(job);

  const resume = ['--resume=job', `--data=${stale}`, '--workers=1', `--steps=${steps + 1}`, '--skip-embeddings'];
  await using refused = launch(place, resume);
  expect((await refused.ended).code).toBe(2);
  expect(refused.output).toContain('--allow-changed-images');
  await using allowed = launch(place, [...resume, '--allow-changed-images']);
  await succeeded(allowed);
  expect(allowed.log).toContainEqual(expect.objectContaining({ event: 'warning', text: naming('images differ') }));
});
