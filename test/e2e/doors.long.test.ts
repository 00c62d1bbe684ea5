import { execFileSync } from 'node:child_process';
import { readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { type Flag, optionKey } from '@circlet/common';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { type Command, parseOptions, parserOf } from '../../apps/coordinator/src/cli/command.ts';
import { command as launch } from '../../apps/coordinator/src/cli/commands/launch.ts';
import { command as train } from '../../apps/coordinator/src/cli/commands/train.ts';
import { recordResumeCommand } from '../../apps/coordinator/src/cli/record-resume-command.ts';
import { currentResumeCommand } from '../../apps/coordinator/src/cluster/output/resume-command.ts';
import { withDataSets } from '../../apps/coordinator/src/cluster/settings/data-flags.ts';
import { overridesOf } from '../../apps/coordinator/src/cluster/settings/recipe-overrides.ts';
import { printedBy } from './support/help.ts';
import { withLocalSsh } from './support/local-ssh.ts';
import { NX, withoutOuterNx } from './support/nx.ts';
import { temporaryPlace } from './support/place.ts';
import { circlet, type RunningProgram, start, workspace } from './support/program.ts';

// Invariant: a command line means the same options on this host, through Nx, on --hosts, and in the printed resume command.

const TEXTS = ['a b', ' a', "it's", '"q"', '$HOME `x` !', 'a\\b\\\\', 'a,b', '007', '*', 'x --batch-size=3', '~/é'];
const NUMBERS = ['0', '1', '007', '1e3', '-1', '0.5', '0.6,0.4,0', '0,0.25,1'];
/** The launcher reads these values itself, or their form is checked when the flags become a recipe. */
const FIXED: Readonly<Record<string, string[]>> = {
  'log-format': ['text', 'json'],
  rendezvous: ['127.0.0.1', '[::1]:7'],
  'port-range': ['20000-20099'],
  set: ['seed=0', 'data.augmentation.flip=false', 'description=a "b" \'c\'', 'model.inputShape=[8, 8, 3]'],
  'image-size': ['8', '8x4'],
  columns: ['label=a b,path=c'],
};

function optionsOf(command: Command<never>, words: readonly string[]): Record<string, unknown> {
  const parser = parserOf('launch', command);
  return { ...parseOptions<object>(parser, command, words), positional: parser.args };
}

/** Draws the words of one flag: in any spelling, with or without `=`, and up to three times. */
function wordsOf(flag: Flag): fc.Arbitrary<string[]> {
  const name = fc.constantFrom(flag.name, flag.name, flag.name.replaceAll('-', '_'), optionKey(flag));
  if (flag.value === undefined) return name.map((one) => [`--${one}`]);
  const isValid = (value: string): boolean => {
    try {
      flag.parse?.(flag.name, value);
      return true;
    } catch {
      return false;
    }
  };
  const value = fc.constantFrom(...(FIXED[flag.name] ?? [...TEXTS, ...NUMBERS].filter(isValid)));
  const once = fc
    .tuple(name, value, fc.boolean())
    .map(([one, text, isJoined]) => (isJoined || text.startsWith('-') ? [`--${one}=${text}`] : [`--${one}`, text]));
  const maxLength = flag.name === 'data' ? 1 : 3;
  return fc.array(once, { minLength: 1, maxLength }).map((all) => all.flat());
}

/** Draws command lines that each have all of these flags, in any order. */
async function linesOf(flags: readonly Flag[], count: number): Promise<string[][]> {
  const line = fc.tuple(...flags.map(wordsOf)).chain((all) => fc.shuffledSubarray(all, { minLength: all.length }));
  return (await fc.sample(line, { numRuns: count })).map((all) => all.flat());
}

const without = ({ flags }: Command<never>, names: readonly string[]): Flag[] =>
  flags.filter(({ name }) => !names.includes(name));

/** Returns the arguments with which a door starts the program that trains. */
async function arrived(folder: string, door: (env: Record<string, string>) => RunningProgram): Promise<string[]> {
  const record = join(folder, 'arguments.json');
  rmSync(record, { force: true });
  const recorder = join(import.meta.dirname, 'support/record-arguments.mjs');
  await printedBy(door({ NODE_OPTIONS: `--import=${recorder}`, CIRCLET_E2E_ARGUMENTS: record }));
  return JSON.parse(readFileSync(record, 'utf8')) as string[];
}

describe.each([
  ['launch', launch as Command<never>],
  ['train', train as Command<never>],
])('every flag of %s', (name, command) => {
  it('arrives through nx run', async () => {
    using place = temporaryPlace();
    for (const line of await linesOf(command.flags, 3)) {
      const [started, ...words] = await arrived(place.path, (env) =>
        start(NX, ['run', `coordinator:${name}`, ...line], { cwd: workspace, env: { ...withoutOuterNx(), ...env } }),
      );
      expect([started, optionsOf(command, words)]).toEqual([name, optionsOf(command, line)]);
    }
  });

  it('arrives on --hosts', async () => {
    using place = temporaryPlace();
    const excluded = ['hosts', 'hostfile', 'standalone', 'nodes', 'node-rank', 'check', 'runs'];
    for (const drawn of await linesOf(without(command, name === 'train' ? [...excluded, 'resume'] : excluded), 3)) {
      const line = [...drawn, '--hosts', 'a'];
      const [started, ...words] = await arrived(place.path, (env) =>
        circlet([name, ...line], { cwd: place.path, env: { ...env, PATH: withLocalSsh(place) } }),
      );
      expect([started, optionsOf(command, words)]).toEqual([name, optionsOf(command, line)]);
    }
  });

  it('is repeated in the resume command, unless the run keeps it', async () => {
    const replaced = ['resume', 'run-dir', 'plugin', 'check', 'allow-changed-images'];
    const keptWithoutOverride = ['recipe', 'batch-size', 'faces', 'detector', 'mode', 'minutes'];
    for (const flag of without(command, [...replaced, ...keptWithoutOverride])) {
      const lines = (await linesOf([flag], 20)).map((line) =>
        flag.name === 'more-data' ? ['--data=a', ...line] : line,
      );
      const printed = lines.map((line) => {
        const parser = parserOf(name, command);
        parseOptions(parser, command, line);
        recordResumeCommand(name, command, launch, parser);
        return currentResumeCommand().line.replace(/^.*?launch/, '');
      });
      const script = printed.map((flags) => `printf '%s\\n' - ${flags}; echo`).join('\n');
      const split = execFileSync('sh', ['-c', script], { encoding: 'utf8' }).split('\n\n');
      lines.forEach((line, at) => {
        const typed = optionsOf(command, line);
        const words = (split[at] ?? '').split('\n').slice(1);
        if (words.length > 0) expect(optionsOf(launch, words)[optionKey(flag)]).toEqual(typed[optionKey(flag)]);
        else expect(overridesOf(withDataSets(typed as never)), line.join(' ')).not.toEqual({});
      });
    }
  });
});
