import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { styleFor } from '@circlet/common';
import { naming } from '@circlet/testing/matchers';
import { describe, expect, it } from 'vitest';
import { numWorkersOf, threadsOf } from '../src/cluster/settings/defaults.ts';
import { formatExplanation } from '../src/cli/commands/explain-env.ts';
import { explainEnvironment, type LaunchFacts } from '../src/cluster/launchers/explain.ts';
import { firstHost } from '../src/cluster/launchers/launchers.ts';

const folder = join(import.meta.dirname, 'environments');
const launchers = readdirSync(folder)
  .filter((name) => name.endsWith('.json'))
  .map((name) => name.replace('.json', ''));

const facts: LaunchFacts = {
  workers: { value: 2, because: 'without --workers and without a GPU, two share the cores' },
  threads: { value: 4, because: '8 cores, shared out to 2' },
  gpus: { value: [], because: 'nvidia-smi shows no GPU' },
  precision: { value: 'fp32', because: 'of recipe emoji-quickstart and the flags' },
};

describe('explain-env', () => {
  // What each launcher sets, and what is said of it: the second file is the specification, rewritten by `vitest -u`.
  it.each(launchers)('under %s', async (launcher) => {
    const environment = JSON.parse(readFileSync(join(folder, `${launcher}.json`), 'utf8')) as NodeJS.ProcessEnv;
    const text = formatExplanation(explainEnvironment(environment, facts), styleFor({}, {}));
    await expect(`${text}\n`).toMatchFileSnapshot(join(folder, `${launcher}.txt`));
  });

  it('treats an empty variable as unset', () => {
    expect(explainEnvironment({ RANK: '', SLURM_JOB_ID: '' }, facts).hints).toEqual([]);
  });

  it.each([
    ['n[1-3]', 'n1'],
    ['node[03-05,9],login1', 'node03'],
    ['gpu07,gpu09', 'gpu07'],
    ['rack1n[12]-ib,x', 'rack1n12-ib'],
    ['', null],
  ])('finds the first host of %j', (list, host) => expect(firstHost(list)).toBe(host));
});

describe('the defaults of launch', () => {
  const resume = { checkpoint: 'c', run: 'runs/a', recipe: 'r', workers: 3, shards: 3 };
  const gpuOf = (id: string) => ({
    id,
    uuid: id,
    name: 'H200',
    capability: 9,
    board: { index: id, uuid: id, busId: id },
  });
  const unlimited = { cores: null, memoryBytes: null };

  it.each([
    [5, resume, ['0'], 5, naming('--workers')],
    [undefined, resume, ['0'], 1, naming('GPU')],
    [undefined, resume, ['0', '1', '2', '3'], 3, naming('runs/a')],
    [undefined, { ...resume, workers: 1, wantedWorkers: 2 }, ['0', '1', '2'], 2, naming('runs/a')],
    [undefined, { ...resume, workers: 1, wantedWorkers: 4 }, ['0', '1', '2'], 3, naming('GPU')],
    [undefined, resume, [], 3, naming('runs/a')],
    [undefined, { ...resume, workers: null }, ['0', '2'], 2, naming('GPU')],
    [undefined, null, [], 2, naming('cores')],
  ])('workers: %j, %j, %j', (flag, resumed, gpus, value, because) => {
    expect(numWorkersOf(flag, resumed, gpus.map(gpuOf), unlimited)).toEqual({ value, because });
  });

  it("prefers the recipe's threads to the cores, and uses at least one", () => {
    expect(threadsOf(3, undefined, 2)).toEqual({ value: 3, because: naming('recipe') });
    expect(threadsOf(3, '3', 2).because).toEqual(naming('--threads'));
    expect(threadsOf(null, undefined, 100_000).value).toBe(1);
  });
});
