import { statelessUniform } from '@circlet/ops';
import type { DeviceTensor, Engine, HostArray, TensorSpec } from '@circlet/tensorflow';
import { numValues } from '../plan/model.ts';
import { disposeAll } from '../step/host-arrays.ts';
import { type Compression, compressionInputs, errorName, INVERSE_WORLD_SIZE, warmStartName } from './power-sgd.ts';

/**
 * The state of PowerSGD, the low-rank gradient compression, on one worker's device: the error-feedback buffers, and the
 * warm starts (the last step's Q matrices). Unlike the weights, they may differ between workers, so they are not saved
 * in checkpoints, copied to new workers or compared across ranks. Workers whose warm starts differ still get equal
 * sums, and have equal warm starts again after one step.
 */
export interface CompressionState extends Disposable {
  /** Returns the inputs of a compressed step. The caller must not dispose them. */
  inputs(compression: Compression, worldSize: number): Record<string, DeviceTensor | HostArray>;
  /** Keeps the new buffers from the outputs of a step that was not skipped, and returns the other outputs. */
  commit(outputs: Readonly<Record<string, DeviceTensor>>): Record<string, DeviceTensor>;
  /** Makes the next step start with empty error buffers and the seed's warm starts. */
  reset(): void;
}

/**
 * Returns the first compressed step of a recipe that names none. The first gradients are by far the largest, and error feedback would
 * replay them for many steps. PyTorch's hook waits for 1,000 steps by default, and its documentation suggests a tenth of the run.
 */
export function defaultStartStep(totalSteps: number): number {
  return Math.min(1_000, Math.round(totalSteps / 10));
}

/** Allocates nothing before the first compressed step. */
export function compressionState(engine: Engine, seed: number): CompressionState {
  let state: Record<string, DeviceTensor> | null = null;
  const reset = (): void => {
    disposeAll(state ?? {});
    state = null;
  };
  return {
    inputs(compression, worldSize) {
      state ??= initialState(engine, compression, seed);
      return { ...state, [INVERSE_WORLD_SIZE]: Float32Array.of(1 / worldSize) };
    },
    commit(outputs) {
      const entries = Object.entries(outputs);
      const newStateEntries = entries.filter(([name]) => state !== null && name in state);
      // After an uncompressed step nothing is kept: a worker that trained alone for a while must not replay old errors.
      reset();
      if (newStateEntries.length > 0) state = Object.fromEntries(newStateEntries);
      return Object.fromEntries(entries.filter((entry) => !newStateEntries.includes(entry)));
    },
    reset,
    [Symbol.dispose]: reset,
  };
}

function initialState(engine: Engine, compression: Compression, seed: number): Record<string, DeviceTensor> {
  const specs = compressionInputs(compression);
  const state: Record<string, DeviceTensor> = {};
  compression.stacks.forEach((_, index) => {
    const [error, q] = [specs[errorName(index)], specs[warmStartName(index)]] as [TensorSpec, TensorSpec];
    state[errorName(index)] = engine.upload(error, new Float32Array(numValues([error])));
    // A negative second seed keeps these numbers apart from the dropout masks, which use [seed, n] with n ≥ 0.
    const warmStart = statelessUniform([seed, -1 - index], numValues([q])).map((value) => value - 0.5);
    state[warmStartName(index)] = engine.upload(q, warmStart);
  });
  return state;
}
