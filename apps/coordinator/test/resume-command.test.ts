import { expect, it } from 'vitest';
import { parseOptions, parserOf } from '../src/cli/command.ts';
import { loadCommand } from '../src/cli/commands.ts';
import { recordResumeCommand } from '../src/cli/record-resume-command.ts';
import { currentResumeCommand } from '../src/cluster/output/resume-command.ts';

it.each([
  ['launch', ['--workers=16', '--hosts=a,b', '--min-workers=8']],
  ['serve', ['--bind=tcp://a:7000', '--workers=16']],
  ['train', ['--workers=16', '--hosts=a,b']],
])('the resume command of %s repeats where the run trains, and nothing that the run keeps', async (name, where) => {
  const command = await loadCommand(name);
  const parser = parserOf(name, command);
  parseOptions(parser, command, [...where, '--data=faces', '--lr=0.2', '--run-dir=runs/face']);
  recordResumeCommand(name, command, await loadCommand('launch'), parser);
  expect(currentResumeCommand().line.match(/--\S+/g)).toEqual(where);
});
