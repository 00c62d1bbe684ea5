import { readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { CompareResult } from 'circlet';
import { expect } from 'vitest';
import { DEADLINE_MS } from '../../e2e/support/deadline.ts';
import { writeImageFolder } from '../../e2e/support/images.ts';
import { writeModel } from '../../e2e/support/model.ts';
import type { RunningProgram } from '../../e2e/support/program.ts';
import { writeTinyRecipe } from '../../e2e/support/recipe.ts';
import { lastJson, succeeded } from '../../e2e/support/runs.ts';
import { CIRCLET } from './packed.ts';

/** Starts a system's Node in the project. */
export type Node = (...args: string[]) => RunningProgram;

export const LABEL = 'Crème brûlée 猫';
export const PHOTO = `photos/${LABEL}/0.pgm`;
export const OTHER_PHOTO = 'photos/class-01/0.pgm';

const APPLICATION = `import { loadModel, openIndex } from 'circlet';
const model = await loadModel('runs/latest', { threads: 1, maxBatch: 1 });
const index = await openIndex('products', { model });
await index.add('new/class-00/0.pgm', { label: 'what?' });
console.log(JSON.stringify(await index.identify('new/class-00/0.pgm', { threshold: 0.5 })));
await index.close();
await model.close();`;

export async function outputOf(started: RunningProgram): Promise<string> {
  await using program = started;
  return await succeeded(program);
}

/** Writes `photos`, and the small random network `start`, which stands in for a pretrained one. */
export async function writeInputs(project: string): Promise<void> {
  const photos = writeImageFolder(join(project, 'photos'), { classes: 16, imagesPerClass: 4 });
  renameSync(join(photos, 'class-00'), join(photos, LABEL));
  writeImageFolder(join(project, 'new'), { classes: 1, imagesPerClass: 1, side: 40 });
  const recipe = writeTinyRecipe(join(project, 'tiny.yaml'), { data: 'photos', steps: 1 });
  await writeModel(join(project, 'start'), recipe, 3);
}

/** Follows docs/train/tutorial.md, which leaves `runs/latest` and the index `products`. Returns the two photos' similarity. */
export async function followTutorial(
  project: string,
  node: Node,
  stopServer?: (server: RunningProgram) => Promise<void>,
): Promise<number> {
  const circlet = (...args: string[]): Promise<string> => outputOf(node(CIRCLET, ...args, '--threads=1'));
  await circlet('train', 'photos', '--pretrained=start', '--steps=4');
  const { similarity } = lastJson<CompareResult>(await circlet('compare', PHOTO, OTHER_PHOTO, '--json'));
  expect(Math.abs(similarity)).toBeLessThan(1);
  await circlet('index', 'add', 'photos', '--index=products', '--model=runs/latest');

  const nearest = (label: string): unknown =>
    expect.arrayContaining([expect.objectContaining({ label, similarity: expect.closeTo(1, 4) as number })]);
  // Only Linux lets the owner in without a token.
  const token = 'the-token-of-the-tutorial';
  writeFileSync(join(project, 'api.token'), token, { mode: 0o600 });
  const flags = ['--index=products', '--port=0', '--token-file=api.token', '--max-batch=1', '--threads=1'];
  await using server = node(CIRCLET, 'api', ...flags);
  const [origin] = await server.printed(/http:\/\/127\.0\.0\.1:\d+(?=\n)/);
  const request = {
    method: 'POST',
    headers: { authorization: `Bearer ${token}` },
    body: readFileSync(join(project, PHOTO)),
    signal: AbortSignal.timeout(DEADLINE_MS),
  };
  expect(await (await fetch(`${origin}/identify`, request)).json()).toMatchObject({
    results: [{ neighbours: nearest(LABEL) }],
  });

  writeFileSync(join(project, 'application.js'), APPLICATION);
  expect(lastJson(await outputOf(node('application.js')))).toMatchObject({ neighbours: nearest('what?') });
  await stopServer?.(server);
  return similarity;
}
