import { join } from 'node:path';
import { parseRecipe } from '@circlet/recipe';
import { readCheckpoint } from '@circlet/training';
import { expect, it } from 'vitest';
import { auditOf } from './support/audit.ts';
import { temporaryPlace } from './support/place.ts';
import { checkpointsOf, launch, succeeded } from './support/runs.ts';

/** Six classes of 2,731 sub-centres with 1,024 dimensions have just over 2²⁴ weights. */
const LARGE = '[{ kind: subcenter-arcface, centers: 2731 }]';
const SMALL = '[{ kind: subcenter-arcface, centers: 2 }]';

it.each([
  ['a large head on two workers', LARGE, [], true],
  ['a large head with limits on its workers', LARGE, ['--min-workers=1', '--max-workers=3'], true],
  ['a large head under gradient accumulation', LARGE, ['--set=batch.shardSize=2'], true],
  ['a small head', SMALL, [], false],
])('head.sharded: auto with %s', async (_what, losses, flags, sharded) => {
  using place = temporaryPlace();
  const recipe = place.recipe({ steps: 1, losses });
  const settings = ['--set=model.embeddingDimension=1024', '--skip-embeddings', '--run-dir=run', '--workers=2'];
  await using program = launch(place, [`--recipe=${recipe}`, ...settings, ...flags]);
  expect((await succeeded(program)).includes('because it is large')).toBe(sharded);
  expect(place.events('run').some(({ event }) => event === 'head sharded')).toBe(sharded);
  const [checkpoint = ''] = checkpointsOf(place, 'run');
  const trained = parseRecipe((await readCheckpoint(join(place.path, 'run/checkpoints', checkpoint))).recipe);
  expect(trained.head.sharded).toBe(sharded);
  expect((await auditOf(place, 'run')).kinds).toEqual([]);
});

it('head.sharded: auto is decided again for the workers of a resumed run', async () => {
  using place = temporaryPlace();
  const recipe = place.recipe({ steps: 2, losses: LARGE });
  const settings = ['--set=model.embeddingDimension=1024', '--skip-embeddings'];
  await using first = launch(place, [`--recipe=${recipe}`, ...settings, '--run-dir=one', '--workers=1', '--steps=1']);
  await succeeded(first);
  await using second = launch(place, [
    '--resume=one',
    '--skip-embeddings',
    '--run-dir=two',
    '--workers=2',
    '--steps=2',
  ]);
  expect(await succeeded(second)).toContain('now sharded');
  expect(place.events('two').some(({ event }) => event === 'head sharded')).toBe(true);
});
