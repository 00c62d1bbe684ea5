import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { runVariant } from '@circlet/diagnostics/internal';
import { temporaryFolder } from '@circlet/testing/folders';
import { naming, usageError } from '@circlet/testing/matchers';
import { afterAll, expect, it, onTestFinished, vi } from 'vitest';
import { doctor, type DoctorFlags, type Probes } from '../../src/cli/commands/doctor.ts';

const usual: DoctorFlags = { hosts: '2', patience: '60', runs: 'runs' };

// A port that this test holds, so that a check which lets a flag through reaches no other program.
const server = createServer((socket) => socket.destroy()).listen(0, '127.0.0.1');
await once(server, 'listening');
afterAll(() => void server.close());
const peer = `tcp://127.0.0.1:${(server.address() as AddressInfo).port}`;

// Before anything is examined: nothing is printed.
it.each<[Partial<DoctorFlags>, readonly string[]]>([
  [{ bind: 'tcp://127.0.0.1:*', peer }, ['--bind', '--peer']],
  [{ host: '127.0.0.1' }, ['--host', '--peer']],
  [{ peer, host: 'eth0' }, ['--host', 'eth0']],
  [{ peer: peer.replace('tcp://', '') }, ['--peer', '127.0.0.1']],
  [{ peer: 'tcp://127.0.0.1:99999' }, ['--peer', '127.0.0.1']],
  [{ bind: 'tcp://127.0.0.1:*', hosts: '1' }, ['--hosts', '1', '256']],
  [{ bind: '127.0.0.1' }, ['--bind', '127.0.0.1']],
  [{ patience: '0' }, ['--patience', '0']],
  [{ recipe: 'face-r100' }, ['--recipe', '--gpus']],
  [{ gpus: true, data: 'faces' }, ['--data', '--recipe']],
  [{ gpus: true, precision: 'fp32' }, ['--precision', '--recipe']],
  [{ gpus: true, recipe: 'face-r100', timeout: '0' }, ['--timeout', '0']],
])('refuses wrong flags, case %#', async (flags, named) => {
  await expect(doctor({ ...usual, ...flags })).rejects.toThrow(usageError(...named));
});

const PASSED = { passed: true, runtime: null, comparisons: [], failure: null };
const WRONG_IN_BF16 = { ...PASSED, passed: false, remedy: ['--precision=fp32'] };

/** Runs `doctor --gpus` on made-up results, and returns what it prints and the flags of each training. */
async function examine(
  numGpus: number,
  trial: object,
  flags: Partial<DoctorFlags> = {},
  failure: string | null = null,
) {
  await using folder = await temporaryFolder();
  const trained: string[] = [];
  const gpus = Array.from({ length: numGpus }, (_, at) => ({ id: `${4 + at}`, capability: 8, board: { index: at } }));
  const step = { loss: 1, gradientNorm: 1, images: 8, seconds: { gradients: 1 }, waitedSeconds: 0 };
  const probes = {
    examineMachine: () => Promise.resolve({ findings: [] }),
    listGpus: () => Promise.resolve({ gpus, problem: null }),
    runGpuTrial: (_gpus: unknown, onRepeat: (flags: string[]) => void) => {
      onRepeat([]);
      return Promise.resolve(trial);
    },
    checkedRecipe: () => 'model:\n  backbone: iresnet\n  batchNorm: per-shard\nprecision: bf16\n',
    runVariant(own: string[], { launchFlags, maxSteps }: { launchFlags: string[]; maxSteps?: number }) {
      trained.push([...launchFlags, ...own, ...(maxSteps === undefined ? [] : ['again'])].join(' '));
      const mixedPrecision = !own.includes('--precision=fp32');
      const microBatchSizes = mixedPrecision && maxSteps === undefined ? [8] : [4, 4];
      const tensors = [{ part: 'update', name: 'fc.weight', size: 2, sums: [3, 4], resolution: 0 }];
      const sketches = [{ tensors, sensitivity: 0, uses: { mixedPrecision }, microBatchSizes }];
      return Promise.resolve({ flags: own, steps: [step, step], sketches, startSeconds: 1, warnings: [], failure });
    },
  } as unknown as Probes;
  let printed = '';
  using _stdout = vi.spyOn(process.stdout, 'write').mockImplementation((text) => Boolean((printed += String(text))));
  const code = await doctor({ patience: '60', runs: folder.path, gpus: true, ...flags }, probes);
  return { code, printed, trained };
}

it('says that real sizes are unchecked, unless it has tried a recipe', async () => {
  expect(await examine(2, PASSED)).toMatchObject({ code: 0, printed: naming('unchecked', '--recipe', ': PASSED') });
  const { code, printed, trained } = await examine(2, PASSED, { recipe: 'mine', precision: 'bf16' });
  expect([code, printed]).toEqual([0, naming(': PASSED')]);
  expect(printed).not.toMatch(/unchecked|CUDA_VISIBLE_DEVICES/);
  expect(trained[0]).toBe('--recipe=mine --precision=bf16');
  expect(trained).toContainEqual(naming('again'));
  // This recipe's passes are compiled anyway.
  expect(trained).not.toContainEqual(naming('xla=true'));
});

it.each([1, 2])('says how to find a faulty GPU among %i, and still names the remedy', async (numGpus) => {
  const { code, printed, trained } = await examine(numGpus, WRONG_IN_BF16, { recipe: 'mine' });
  expect([code, printed]).toEqual([
    1,
    naming('Repeating the failed', 'right with --precision=fp32', 'may share the fault'),
  ]);
  expect(/gpu training.*CUDA_VISIBLE_DEVICES.* 4, 5/.test(printed)).toBe(numGpus > 1);
  expect(trained).toContain('--recipe=mine --precision=fp32');
});

it('opens the block for a bug report with FAILED if only the recipe fails', async () => {
  const { code, printed } = await examine(2, PASSED, { recipe: 'mine' }, 'the loss is NaN');
  expect([code, printed]).toEqual([1, naming('doctor --gpus: FAILED')]);
  expect(printed).toMatch(/gpu recipe.*CUDA_VISIBLE_DEVICES/);
});

/** This runs before `launch`. It passes on what the process was given as its sketch, reports one step and exits. */
const STAND_IN = `const { writeFileSync, writeSync } = await import('node:fs');
const { CIRCLET_DOCTOR_RUN: folder, CIRCLET_HANG_TIMEOUT: hang } = process.env;
writeFileSync(folder + '/sketch-0.json', JSON.stringify({ args: process.argv.join(' '), hang }));
writeSync(1, JSON.stringify({ event: 'step', step: 0, totalSteps: 1 }) + '\\n');
process.exit();`;

it("asks a variant's run for sketches of an unfrozen backbone, with the variant's precision", async () => {
  await using folder = await temporaryFolder();
  vi.stubEnv('NODE_OPTIONS', `--import=data:text/javascript,${encodeURIComponent(STAND_IN)}`);
  vi.stubEnv('CIRCLET_HANG_TIMEOUT', '1');
  onTestFinished(() => void vi.unstubAllEnvs());
  const settings = {
    launchFlags: ['--set=precision=bf16'],
    runs: folder.path,
    gpu: null,
    timeoutSeconds: 600,
    maxSteps: 3,
  };
  const { sketches } = await runVariant(['--precision=fp32'], {
    ...settings,
    signal: new AbortController().signal,
    onWarning: vi.fn(),
  });
  expect(sketches).toEqual([
    { args: naming('--steps=3', 'freezeBackbone.steps=0', /precision=bf16.*--set=precision=fp32/), hang: '120' },
  ]);
});
