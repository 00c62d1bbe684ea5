import { mkdirSync, readdirSync, readFileSync, renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { applyOverrides, formatRecipe } from '@circlet/recipe';
import { expect, it } from 'vitest';
import { effectiveRecipe, readRecipe } from '../../../apps/coordinator/src/cluster/settings/effective-recipe.ts';
import { planFigures } from '../../../apps/coordinator/src/operations/figures/plan.ts';
import { trainedRun } from '../../../apps/coordinator/test/support/trained-run.ts';
import { temporaryPlace } from '../support/place.ts';
import { circlet, untilAllGone } from '../support/program.ts';

it('circlet figures trains the missing run, draws all runs, and resumes an unfinished one', async () => {
  using place = temporaryPlace();
  const file = place.recipe({ steps: 3 });
  const recipe = effectiveRecipe(readRecipe(file), { threads: '1', set: ['batch.shardSize=8'] });
  const { runs } = planFigures({ recipe, level: 'pair', gammas: [80], margins: [0.4] });
  const out = join(place.path, 'figures');
  mkdirSync(out);
  const [missing, ...others] = runs;
  for (const run of others) {
    using trained = await trainedRun({ recipe: formatRecipe(run.recipe) });
    renameSync(trained.folder, join(out, run.name));
  }

  const flags = [`--recipe=${file}`, `--out=${out}`, '--workers=1', '--threads=1', '--gammas=80', '--margins=0.4'];
  await using program = circlet(['figures', ...flags], { cwd: place.path });
  const { code, stdout, stderr } = await program.ended;
  expect(stderr).toBe('');
  expect(code, stdout).toBe(0);
  await untilAllGone(program);
  expect(stdout).toContain(join(out, 'report/index.html'));
  const read = (name: string): string => readFileSync(join(out, missing?.name ?? '', name), 'utf8');
  expect(read('recipe.yaml')).toBe(
    formatRecipe(
      applyOverrides(missing?.recipe ?? recipe, { 'data.resize.valueRange': 'auto', 'batch.spreadClasses': true }),
    ),
  );

  const pictures = ['gradients', 'robustness-gamma', 'robustness-margin', 'similarities-class', 'similarities-pair'];
  const files = ['figures.json', 'index.html', ...pictures.flatMap((name) => [`${name}.png`, `${name}.svg`])];
  expect(readdirSync(join(out, 'report')).toSorted()).toEqual(['circlet-figures.sha256', ...files].toSorted());
  const numbers = JSON.parse(readFileSync(join(out, 'report/figures.json'), 'utf8')) as {
    readonly missing: readonly string[];
    readonly balance: readonly { readonly runs: readonly { readonly step: readonly number[] }[] }[];
  };
  expect(numbers.missing).toEqual([]);
  expect(numbers.balance[0]?.runs.map(({ step }) => step.length)).toEqual([3, 40, 40]);

  // A job that is killed after its last checkpoint has no report.
  rmSync(join(out, missing?.name ?? '', 'report.json'));
  await using again = circlet(['figures', ...flags], { cwd: place.path });
  expect(await again.ended).toMatchObject({ code: 0, stderr: '' });
  const resumed = readFileSync(join(out, 'report/figures.json'), 'utf8');
  expect(resumed).toContain('Resumed from');
  expect(JSON.parse(resumed)).toMatchObject({ missing: [], balance: numbers.balance });
});
