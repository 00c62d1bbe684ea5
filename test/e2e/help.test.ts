import { readdirSync } from 'node:fs';
import { basename, join } from 'node:path';
import { beforeAll, describe, expect, it } from 'vitest';
import { flagsOf, printedBy, wholeHelp } from './support/help.ts';
import { circlet, worker, workspace } from './support/program.ts';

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

  it('of launch opens with its examples and the flags that most runs need', async () => {
    const help = await printedBy(circlet(['launch', '--help'], { cwd: workspace }));
    const [opening = '', ...flags] = help.split(/^ {2}(?=--)/m);
    expect(opening).toMatch(/^ {2}.*launch --recipe=face-r100 .* --hosts=a,b/m);
    const first = flags.slice(0, 15).map((text) => /^--([\w-]+)/.exec(text)?.[1]);
    expect(first).toEqual(expect.arrayContaining(['recipe', 'data', 'workers', 'hosts', 'batch-size', 'resume']));
  });

  it("of serve leaves out launch's flags for several nodes", () => {
    const flags = flagsByTarget.get('coordinator:serve');
    expect(flags).toContain('--workers=N');
    expect(flags?.filter((flag) => /^--(?:hosts|hostfile|nodes)=/.test(flag))).toEqual([]);
  });

  it('lists every file of commands/, which are the Nx targets', () => {
    const files = readdirSync(join(workspace, 'apps/coordinator/src/cli/commands')).map((file) =>
      basename(file, '.ts'),
    );
    const listed = [...flagsByTarget.keys()].map((target) => target.replace(/^.*:/, ''));
    expect([...listed, 'help'].toSorted()).toEqual(files.toSorted());
  });
});
