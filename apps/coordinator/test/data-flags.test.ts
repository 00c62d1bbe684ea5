import { resolve } from 'node:path';
import { usageError } from '@circlet/testing/matchers';
import { expect, it } from 'vitest';
import { parseOptions, parserOf } from '../src/cli/command.ts';
import { command as launch } from '../src/cli/commands/launch.ts';
import { command as prepare } from '../src/cli/commands/prepare.ts';
import type { LaunchFlags } from '../src/operations/resolve-launch.ts';
import { withDataSets } from '../src/cluster/settings/data-flags.ts';
import { writtenRecipe } from '../src/cluster/settings/effective-recipe.ts';

const recipeOf = (...args: string[]) =>
  writtenRecipe('face-r34', withDataSets(parseOptions<LaunchFlags>(parserOf('launch', launch), launch, args)));

it('takes every --data of launch, with its weight', () => {
  expect(recipeOf('--data=a,weight=2', '--data', 'b,c', '--dataset=s3://bucket/d,weight=5').data).toMatchObject({
    source: resolve('a'),
    weight: 2,
    more: [{ source: resolve('b,c') }, { source: 's3://bucket/d', weight: 5 }],
  });
});

it.each(['0', '0.5', '-1', 'many', ''])('refuses the weight "%s"', (weight) => {
  expect(() => recipeOf('--data=a', `--data=b,weight=${weight}`)).toThrow(usageError('--data', 'whole number'));
});

it('refuses a second --data where only one is read', () => {
  const args = ['--data=first', '--data=second', '--out=set'];
  expect(() => parseOptions(parserOf('prepare', prepare), prepare, args)).toThrow(usageError('first', 'second'));
});

it('takes every --validate-on, with its options', () => {
  const { validation } = recipeOf('--validate-on=lfw,pairs=pairs.txt', '--validate-on=cfp,kind=cfp-fp');
  expect(validation.verification).toEqual([
    { source: resolve('lfw'), pairs: resolve('pairs.txt') },
    { source: resolve('cfp'), kind: 'cfp-fp' },
  ]);
  expect(() => recipeOf('--validate-on=lfw,piars=pairs.txt')).toThrow(/piars/);
});
