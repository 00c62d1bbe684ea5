import { setTimeout as sleep } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import * as ops from '@circlet/ops';
import koffi from 'koffi';
import { afterEach, expect, it, vi } from 'vitest';
import type { Collectives } from '../src/engine.ts';
import { testEngine, testRuntime } from './support/engine.ts';

setFlagsFromString('--expose-gc');
const collectGarbage = runInNewContext('gc') as () => void;
afterEach(() => vi.restoreAllMocks());

it.each(['allReduce', 'allGather'] as const)(
  'the tensors of a failed %s live as long as a socket or the cipher holds a part of them, and no longer',
  async (kind) => {
    const runtime = testRuntime();
    const freed = new Set<bigint | null>();
    const { TF_DeleteTensor, TF_TensorData } = runtime.api;
    vi.spyOn(runtime.api, 'TF_DeleteTensor').mockImplementation((tensor) => {
      freed.add(TF_TensorData(tensor));
      TF_DeleteTensor(tensor);
    });
    using program = testEngine().compile({
      name: `failing ${kind}`,
      inputs: { x: { shape: [64], dtype: 'float32' } },
      variables: {},
      precision: 'fp32',
      ports: true,
      body: ({ inputs: { x } }) => ({
        y: kind === 'allReduce' ? ops.allReduce(x!) : ops.allGather(x!, { counts: [64, 64], rank: 0 }),
      }),
    });
    const held: Float32Array[] = [];
    const fail = (...buffers: readonly Float32Array[]) => {
      freed.clear();
      held.push(...buffers.map((buffer) => buffer.subarray(1)));
      return Promise.reject(new Error('a worker was lost'));
    };
    const collectives: Collectives = {
      allReduce: (_port, buffers) => fail(...buffers),
      allGather: (_port, local, _signal, out) => fail(local, out!),
    };
    await program.run({ x: new Float32Array(64) }, { collectives }).then(() => expect.unreachable(), String);
    const addresses = held.map(({ buffer }) => koffi.address(new Uint8Array(buffer)));
    const numFreed = async () => {
      collectGarbage();
      await sleep(1);
      return addresses.filter((address) => freed.has(address)).length;
    };
    expect(await numFreed()).toBe(0);
    expect(held.length).toBe(kind === 'allReduce' ? 1 : 2);
    expect(held.every(({ length }) => length > 0)).toBe(true);
    held.length = 0;
    await expect.poll(numFreed, { timeout: 60_000 }).toBe(addresses.length);
  },
);
