import { copyFileSync, cpSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { hostname } from 'node:os';
import { join } from 'node:path';
import { naming } from '@circlet/testing/matchers';
import { expect, it } from 'vitest';
import { beginsWith } from '../cluster/support/attempts.ts';
import { temporaryPlace } from './support/place.ts';
import { kill, worker } from './support/program.ts';
import { ENDLESS } from './support/recipe.ts';
import { coordinatorFlagOf, launch, recorded, serve, stop, succeeded, workersOf } from './support/runs.ts';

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

  const flags = ['--workers=1', '--set=batch.microBatchSize=4', '--min-dwell=0'];
  await using job = serve(place, [`--recipe=${recipe}`, '--run-dir=job', ...flags]);
  const flag = await coordinatorFlagOf(job);
  await using _first = joining(flag, equal);
  await job.logged(beginsWith(1));
  await using late = joining(flag, stale);
  expect(await late.ended).toMatchObject({ code: 1, stderr: naming(image) });
  await stop(job);

  // A job returns to its checkpoint without a new check, although an image has changed since it began.
  await using running = launch(place, ['--resume=job', '--run-dir=again', '--workers=1', '--skip-embeddings']);
  await running.logged(beginsWith(1));
  copyFileSync(join(stale, image), join(place.data, image));
  await recorded(place, 'again', running, { event: 'checkpoint saved' });
  workersOf(running).forEach(({ pid }) => kill(pid));
  await running.logged(beginsWith(1));
  const steps = await stop(running);

  const resume = ['--resume=again', `--steps=${steps + 1}`, '--skip-embeddings'];
  await using refused = launch(place, resume);
  expect((await refused.ended).code).toBe(2);
  expect(refused.output).toContain('--allow-changed-images');
  await using allowed = launch(place, [...resume, '--allow-changed-images']);
  await succeeded(allowed);
  expect(allowed.log).toContainEqual(expect.objectContaining({ event: 'warning', text: naming('images differ') }));
});
