import { mkdirSync, writeFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { fakeNvidiaSmi, listing } from '@circlet/testing/fake-nvidia-smi';
import { describe, expect, it } from 'vitest';
import { chooseGpus, type DeviceChoice, hasNativeBf16, usableCores, x86HasBf16 } from '../src/hardware/index.ts';
import { listGpus } from '../src/hardware/gpus.ts';
import { processorHasBf16 } from '../src/index.ts';
import { diagnose } from '../src/start-tensorflow.ts';

const THREE = listing(['GPU-1f00', 'GPU-2c00', 'GPU-2d00']);
const MIG = `case "$1" in
-L) echo 'GPU 0: NVIDIA A100 (UUID: GPU-aa)'
    echo '  MIG 3g.20gb     Device  0: (UUID: MIG-11)'
    echo '  MIG 1g.5gb      Device  1: (UUID: MIG-22)'
    echo 'GPU 1: NVIDIA A100 (UUID: GPU-bb)'
    echo 'GPU 2: NVIDIA A100 (UUID: GPU-cc)';;
*)  echo '0, GPU-aa, 00000000:10:00.0, 8.0, Enabled, NVIDIA A100'
    echo '1, GPU-bb, 00000000:20:00.0, 8.0, Disabled, NVIDIA A100'
    echo '2, GPU-cc, 00000000:30:00.0, 8.0, Enabled, NVIDIA A100';;
esac`;
const DEVICE_ERROR = { code: 'CIRCLET_TENSORFLOW_DEVICE' };

async function listed(script: string | null, visible?: string, more: NodeJS.ProcessEnv = {}) {
  using smi = fakeNvidiaSmi(script);
  return await listGpus({ PATH: smi.path, CUDA_VISIBLE_DEVICES: visible, ...more }, { deviceFolder: smi.path });
}

describe('listGpus', () => {
  it.each([
    [undefined, ['0', '1', '2'], false],
    ['2,0', ['2', '0'], false],
    [' 1gpu, +2', ['1', '2'], false],
    ['GPU-2c, GPU-1', ['GPU-2c00', 'GPU-1f00'], false],
    ['', [], false],
    ['-1', [], false],
    ['-2', [], false],
    ['NoDevFiles', [], false],
    ['1,-1,2', ['1'], false],
    ['0,', ['0'], false],
    ['3', [], true],
    ['1,7,2', ['1'], true],
    ['all', [], true],
    ['GPU-2', [], true],
    ['MIG-2c', [], true],
    ['0,1,0', [], true],
  ])('reads CUDA_VISIBLE_DEVICES=%s as CUDA does', async (visible, ids, isMistake) => {
    const { gpus, problem } = await listed(THREE, visible);
    expect([gpus.map(({ id }) => id), problem !== null]).toEqual([ids, isMistake]);
  });

  it('lists MIG slices in place of their GPU, and every device by its UUID', async () => {
    expect((await listed(MIG)).gpus).toMatchObject([
      { id: 'MIG-11', name: 'NVIDIA A100 MIG 3g.20gb', capability: 8, board: { index: '0' } },
      { id: 'MIG-22', name: 'NVIDIA A100 MIG 1g.5gb', board: { busId: '00000000:10:00.0' } },
      { id: 'GPU-bb', name: 'NVIDIA A100' },
    ]);
    const { gpus } = await listed(MIG, 'MIG-2,1,MIG-GPU-aa/1/0');
    expect(gpus.map(({ id }) => id)).toEqual(['MIG-22', 'GPU-bb', 'MIG-GPU-aa/1/0']);
  });

  it('refuses indices in the order FASTEST_FIRST only when the GPUs differ', async () => {
    const order = { CUDA_DEVICE_ORDER: 'FASTEST_FIRST' };
    const mixed = `${THREE}\necho '3, GPU-33, 00000000:33:00.0, 7.5, [N/A], Tesla T4'`;
    await expect(listed(mixed, '1', order)).rejects.toMatchObject(DEVICE_ERROR);
    expect((await listed(mixed, 'GPU-33', order)).gpus).toMatchObject([{ capability: 7.5 }]);
    expect((await listed(THREE, '1', order)).gpus).toMatchObject([{ id: '1' }]);
  });

  it('asks a killed nvidia-smi again, and calls no GPU dead for it', async () => {
    const killedOnce = `[ -e "$0.asked" ] || { : >"$0.asked"; kill -HUP $$; }\ncase "$*" in *--id=*) exit 1;; esac\n${THREE}`;
    expect((await listed(killedOnce)).gpus).toHaveLength(3);
    await expect(listed('kill -HUP $$')).rejects.toThrow('was killed');
  });

  it.each([null, 'echo "No devices were found"; exit 6'])('finds none with nvidia-smi as %s', async (script) => {
    expect(await listed(script, '0')).toEqual({ gpus: [], numInstalled: 0, problem: null });
  });

  it.each([
    ['echo "Failed to initialize NVML: Driver/library version mismatch"; exit 18', /version mismatch/],
    ['echo "something else"', /something else/],
  ])('does not take %s for a host without GPUs', async (script, reason) => {
    await expect(listed(script)).rejects.toThrow(reason);
    expect((await listed(script, '')).gpus).toEqual([]);
  });

  it('gives up on an nvidia-smi that hangs', async () => {
    using smi = fakeNvidiaSmi('exec /bin/sleep 600');
    await expect(listGpus({ PATH: smi.path }, { timeoutMs: 50 })).rejects.toMatchObject(DEVICE_ERROR);
  });

  it('finds no GPU when entries of the PATH cannot be searched', async () => {
    using smi = fakeNvidiaSmi(null);
    mkdirSync(join(smi.path, 'private'), { mode: 0 });
    const PATH = `${smi.path}/private:${process.execPath}`;
    expect((await listGpus({ PATH }, { deviceFolder: smi.path })).gpus).toEqual([]);
  });

  it('does not overlook a GPU because nvidia-smi is missing', async () => {
    using smi = fakeNvidiaSmi(null);
    writeFileSync(join(smi.path, 'nvidia0'), '');
    await expect(listGpus({ PATH: smi.path }, { deviceFolder: smi.path })).rejects.toMatchObject(DEVICE_ERROR);
  });
});

describe('chooseGpus', () => {
  it.each<[DeviceChoice, string | null, string | undefined, number | 'error']>([
    ['auto', THREE, undefined, 3],
    ['auto', null, undefined, 0],
    ['auto', THREE, 'NoDevFiles', 0],
    ['auto', THREE, '7', 'error'],
    ['cpu', 'exit 9', '7', 0],
    ['gpu', THREE, '1', 1],
    ['gpu', THREE, '', 'error'],
    ['gpu', null, undefined, 'error'],
  ])('case %#: --device=%s', async (device, script, visible, expected) => {
    using smi = fakeNvidiaSmi(script);
    const chosen = chooseGpus(device, { PATH: smi.path, CUDA_VISIBLE_DEVICES: visible }, { deviceFolder: smi.path });
    if (expected === 'error') await expect(chosen).rejects.toMatchObject(DEVICE_ERROR);
    else expect((await chosen).gpus).toHaveLength(expected);
  });
});

describe('bf16', () => {
  it.each([
    [[9, 8], true],
    [[9, 7.5], false],
    [[null], false],
  ])('on GPUs of compute capability %j is native: %s', (capabilities, expected) => {
    expect(hasNativeBf16(capabilities.map((capability) => ({ capability })))).toBe(expected);
  });

  it.each([
    ['avx2 avx512f avx512bw avx512_vnni', false],
    ['avx2 avx512f avx512_bf16', true],
    ['avx512f amx_bf16 amx_tile', true],
  ])('on a CPU with %s is native: %s', (flags, expected) => {
    expect(x86HasBf16(new Set(flags.split(' ')))).toBe(expected);
  });

  it('never counts as native on arm64', () => {
    expect(processorHasBf16('arm64')).toBe(false);
  });
});

it('caps the usable cores by the cgroup quota', () => {
  const cores = (quota: number | null): number => usableCores({ cores: quota, memoryBytes: null });
  expect([0.5, 1.5, 1e6, null].map(cores)).toEqual([1, 1, availableParallelism(), availableParallelism()]);
});

const LOST = 'echo "Unable to determine the device handle for GPU1: 0000:11:00.0: Unknown Error"';
const [FIRST, , THIRD] = THREE.split('\n');
const ABSENT = 'echo No devices were found; exit 6';

describe.each([
  ['fails', `${LOST}; exit 255`, `${LOST}; exit 255`],
  ['lists the rest', `${LOST}; ${FIRST}; ${THIRD}`, `${LOST}; ${ABSENT}`],
  ['lists the rest, and names it on stderr', `${LOST} >&2; ${FIRST}; ${THIRD}`, `${LOST} >&2`],
])('with a dead GPU, and an nvidia-smi that then %s', (_how, aboutAll, aboutDead) => {
  const script = `case "$*" in *--id=0) ${FIRST};; *--id=1) ${aboutDead};; *--id=2) ${THIRD};; *--id=*) ${ABSENT};; *) ${aboutAll};; esac`;

  it.each([
    [undefined, ['GPU-1f00', 'GPU-2d00'], '0,2'],
    ['1,2', ['GPU-2d00'], '2'],
    ['GPU-2c00,GPU-1f00', ['GPU-1f00'], '0'],
  ])('CUDA_VISIBLE_DEVICES=%s leaves %j, and its advice ends the warning', async (visible, ids, advised) => {
    const { gpus, dead, problem } = await listed(script, visible);
    expect([gpus.map(({ id }) => id), dead]).toEqual([ids, ['1']]);
    expect(problem).toMatch(new RegExp(`^GPU 1 on .*CUDA_VISIBLE_DEVICES=${advised} `));
    expect(await listed(script, advised)).toEqual({ gpus, numInstalled: 3, problem: null });
  });

  it('does not take a host whose only visible GPU is dead for one without GPUs', async () => {
    const fault = { ...DEVICE_ERROR, fault: 'driver' };
    await expect(listed(script, '1')).rejects.toMatchObject({ ...fault, dead: ['1'] });
    await expect(listed(aboutDead)).rejects.toMatchObject(fault);
  });
});

it.each([
  [
    'a driver that does not start',
    'E0000 00:00:1.0 1 cuda_platform.cc:51] failed call to cuInit: CUDA_ERROR_UNKNOWN',
    'driver',
  ],
  ['a second start that was killed', null, 'driver'],
  ['a build without CUDA', '', undefined],
])('lets a scheduler retry an unusable GPU only if it may recover: %s', (_what, stderr, fault) => {
  const ask = () => (stderr === null ? null : { status: 0, stdout: '', stderr });
  expect((diagnose({ id: '0', name: 'H100' } as never, '/tensorflow', ask) as { fault?: string }).fault).toBe(fault);
});
