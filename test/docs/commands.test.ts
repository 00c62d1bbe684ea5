import { describe, expect, it } from 'vitest';
import { parseOptions, parserOf } from '../../apps/coordinator/src/cli/command.ts';
import { COMMAND_NAMES, loadCommand } from '../../apps/coordinator/src/cli/commands.ts';
import { overriddenRecipe, readRecipe } from '../../apps/coordinator/src/cluster/settings/effective-recipe.ts';
import type { RecipeFlags } from '../../apps/coordinator/src/cluster/settings/recipe-overrides.ts';
import { circletCommands, handWritten, read } from './support/markdown.ts';

const commands = handWritten.flatMap((page) =>
  circletCommands(read(page))
    .filter(([name]) => name !== 'help')
    .map((args) => ({ page, line: args.join(' '), args })),
);

/** The guides mention these flags of other programs. */
const FOREIGN_FLAGS = [
  'help',
  'no-kill',
  'mca',
  'peer-python',
  'peer-compile',
  'delete-emptydir-data',
  'allow-overwrite',
  'allow-delete',
];

describe('the commands in the documentation', () => {
  it('are found behind launchers, and read as a shell reads them', () => {
    const page = ['```sh', 'RUN="--epochs=2"', "srun -N2 circlet launch $RUN \\\n  '--set=a=[1, 2]' # why", '```'];
    expect(circletCommands(page.join('\n'))).toEqual([['launch', '--epochs=2', '--set=a=[1, 2]']]);
    expect(commands.length).toBeGreaterThan(50);
  });

  it.each(commands)('$page: circlet $line', async ({ args: [name = '', ...args] }) => {
    const command = await loadCommand(name);
    const parser = parserOf(name, command);
    const flags = parseOptions<RecipeFlags & { recipe?: string }>(parser, command, args);
    expect(parser.name()).toBe(name);

    // The overrides must also fit a built-in recipe. commands.long.test.ts covers recipe files and plugins.
    const { recipe = 'emoji-quickstart', plugin } = flags;
    if (!['launch', 'serve', 'import', 'figures'].includes(name) || recipe.endsWith('.yaml') || plugin) return;
    expect(() => overriddenRecipe(readRecipe(recipe), flags, 'fp32')).not.toThrow();
  });

  it('name only flags that exist, in their prose too', async () => {
    const all = await Promise.all(COMMAND_NAMES.map(loadCommand));
    const known = [...FOREIGN_FLAGS, ...all.flatMap(({ flags }) => flags.map(({ name }) => name))];
    const guides = handWritten.filter((page) => /^(docs\/|README|CHANGELOG)/.test(page));
    const unknown = guides.flatMap((page) =>
      (read(page).match(/`--[^`]+`/g) ?? [])
        .flatMap((span) => span.match(/(?<=[` ]--)[\w.-]*\w/g) ?? [])
        .filter((flag) => !known.includes(flag))
        .map((flag) => `${page}: --${flag}`),
    );
    expect(unknown).toEqual([]);
  });
});
