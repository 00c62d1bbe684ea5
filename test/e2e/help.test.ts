import { readdirSync } from 'node:fs';
import { basename, join } from 'node:path';
import { beforeAll, describe, expect, it } from 'vitest';
import { flagsOf, printedBy, wholeHelp } from './support/help.ts';
import { worker, workspace } from './support/program.ts';

describe('the help', () => {
  let flagsByTarget: Map<string, string[]>;
  beforeAll(async () => {
    flagsByTarget = flagsOf(await wholeHelp());
  });

  it('lists the flags that the worker program takes', async () => {
    const names = (text: string) => [...text.matchAll(/(?:^|\s)--([a-z-]+)/g)].map(([, name]) => name);
    const own = (await printedBy(worker(['join', '--help'], { cwd: workspace })))
      .split('\n')
      .flatMap((line) => (/^ +(?:-\w, )?--/.test(line) ? names(line).slice(0, 1) : []));
    // A coordinator sets the first three for its own workers, and `join` starts as many workers as `--workers` says.
    const expected = [
      ...own.filter((name = '') => !['slot', 'peer-timeout-ms', 'supervised', 'help'].includes(name)),
      'workers',
    ];
    expect(names(flagsByTarget.get('worker:join')?.join(' ') ?? '').toSorted()).toEqual(expected.toSorted());
  });

  it('lists every file of commands/, which are the Nx targets', () => {
    const files = readdirSync(join(workspace, 'apps/coordinator/src/cli/commands')).map((file) =>
      basename(file, '.ts'),
    );
    const listed = [...flagsByTarget.keys()].map((target) => target.replace(/^.*:/, ''));
    expect([...listed, 'help'].toSorted()).toEqual(files.toSorted());
  });
});
