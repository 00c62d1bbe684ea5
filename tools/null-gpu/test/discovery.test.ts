import { gpuEnvironment, listGpus } from '@circlet/tensorflow/hardware';
import { describe, expect, inject, it } from 'vitest';
import { nullGpuEnvironment } from '../src/index.ts';
import { ask, HOST, listedUuids, run } from './support/run.ts';

interface CudaDevices {
  readonly status: number;
  readonly uuids: readonly string[];
}

describe("TensorFlow's GPU build", () => {
  it('finds the GPU on a host that has only the driver', async () => {
    const { answer, logs } = await ask('devices.mjs', { driverOnly: true });
    expect(answer).toEqual(['CPU', 'GPU']);
    expect(logs.map(({ gpus }) => gpus)).toEqual([[0]]);
  });

  it('opens the installed NVRTC, so that cuDNN finds it by name', async () => {
    expect((await ask('finds-nvrtc.mjs', { driverOnly: true })).answer).toEqual([12, 9]);
  });

  it('finds all GPUs', async () => {
    const { answer, logs } = await ask('devices.mjs', { gpus: 3 });
    expect(answer).toEqual(['CPU', 'GPU', 'GPU', 'GPU']);
    expect(logs.map(({ gpus }) => gpus)).toEqual([[0, 1, 2]]);
  });

  it("opens only the GPU that it is given by nvidia-smi's index, although CUDA would put another first", async () => {
    const { answer, logs } = await ask('devices.mjs', { gpus: 3, fastestGpu: 2, env: gpuEnvironment('1') });
    expect(answer).toEqual(['CPU', 'GPU']);
    expect(logs.map(({ gpus }) => gpus)).toEqual([[1]]);
  });
});

describe('CUDA_VISIBLE_DEVICES', () => {
  it.each([
    ['2,1', [2, 1]],
    ['0,2,-1,1', [0, 2]],
    ['1,7,0', [1]],
    ['1gpu,0', [1, 0]],
    ['GPU-a2,GPU-a0', [2, 0]],
    ['GPU-a', []],
    ['0,0', []],
    ['', []],
    ['-2', []],
    ['NoDevFiles', []],
  ])("'%s' leaves the GPUs %j, for the driver and for Circlet", async (visible, indices) => {
    const uuids = await listedUuids(3);
    const expected = indices.map((index) => uuids[index]);
    const env = { CUDA_VISIBLE_DEVICES: visible };
    const { answer } = await ask<CudaDevices>('cuda-devices.mjs', { gpus: 3, env });
    // 100 is CUDA_ERROR_NO_DEVICE.
    expect(answer).toEqual({ status: indices.length === 0 ? 100 : 0, uuids: expected });
    const { gpus } = await listGpus({ ...nullGpuEnvironment(inject('installation'), { gpus: 3, host: HOST }), ...env });
    expect(gpus.map(({ uuid }) => uuid)).toEqual(expected);
  });

  it('counts from the fastest GPU unless CUDA_DEVICE_ORDER asks for the order of the bus', async () => {
    const [first, second, third] = await listedUuids(3);
    const order = async (env: Record<string, string>): Promise<readonly string[]> =>
      (await ask<CudaDevices>('cuda-devices.mjs', { gpus: 3, fastestGpu: 1, env })).answer.uuids;
    expect(await order({})).toEqual([second, first, third]);
    expect(await order({ CUDA_DEVICE_ORDER: 'PCI_BUS_ID' })).toEqual([first, second, third]);
  });
});

describe('the null GPU', () => {
  it('describes distinct GPUs with the driver and the compute capability that it was given', async () => {
    const query = '--query-gpu=uuid,pci.bus_id,driver_version,compute_cap';
    const machine = { gpus: 16, driverVersion: '535.129.03', computeCapability: '7.5' };
    const { stdout } = await run(['nvidia-smi', query, '--format=csv,noheader'], machine);
    const rows = stdout.trimEnd().split('\n');
    const column = (index: number): Set<string | undefined> => new Set(rows.map((row) => row.split(', ')[index]));
    expect([column(0).size, column(1).size]).toEqual([16, 16]);
    expect([column(2), column(3)]).toEqual([new Set(['535.129.03']), new Set(['7.5'])]);
  });

  it('can fail in cuInit while nvidia-smi still lists it', async () => {
    expect((await ask('cuda-devices.mjs', { initError: 803 })).answer).toEqual({ status: 803, uuids: [] });
    expect((await run(['nvidia-smi', '-L'], { initError: 803 })).stdout).toMatch(/^GPU 0: /);
  });
});
