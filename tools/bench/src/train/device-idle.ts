import type { Engine } from '@circlet/tensorflow';
import * as tf from '@tensorflow/tfjs-core';

/** Waits for a GPU to finish, like `torch.cuda.synchronize()`. A CPU needs no wait. */
export interface DeviceIdle extends Disposable {
  /**
   * Resolves when the GPU has finished all queued work. The GPU works in order, so reading one more result suffices.
   */
  wait(): Promise<void>;
}

/** Creates the waiter. Without it, a step's remaining GPU work would be counted in PyTorch's turn. */
export function deviceIdle(engine: Engine): DeviceIdle {
  const spec = { shape: [1], dtype: 'float32' } as const;
  const one = engine.upload(spec, Float32Array.of(1));
  const program = engine.compile({
    name: 'device-idle',
    precision: 'fp32',
    ports: false,
    inputs: { one: spec },
    variables: {},
    body: ({ inputs }) => ({ two: tf.add(inputs['one'] as tf.Tensor, 1) }),
  });
  return {
    async wait() {
      const { two } = await program.run({ one });
      await two?.read();
      two?.[Symbol.dispose]();
    },
    [Symbol.dispose]() {
      program[Symbol.dispose]();
      one[Symbol.dispose]();
    },
  };
}
