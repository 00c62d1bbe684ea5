import { registerMissingGradients } from '@circlet/ops';
import * as tf from '@tensorflow/tfjs-core';
import { checkedInput } from './checked-input.ts';
import { numElements } from './dtypes.ts';
import type {
  DeviceTensor,
  Engine,
  HostArray,
  HostBuffer,
  Program,
  ProgramDefinition,
  ProgramScope,
  RunOptions,
  TensorSpec,
  Variable,
} from './engine.ts';
import { BackendMissingError, ProgramDefinitionError, RunAbandonedError } from './errors.ts';

/**
 * Returns an engine that runs programs op by op, like PyTorch's eager mode, on any tfjs backend (`cpu`, `wasm`, …). It
 * works without TensorFlow. It shares no arithmetic with the engine that compiles programs to graphs, so it serves as
 * the reference for that one.
 *
 * It always computes in float32, and serves only one worker, because a synchronous function cannot wait for peers.
 *
 * @param backendName - A backend that is registered and ready, as it is after `await tf.setBackend(name)`.
 * @throws BackendMissingError if the backend is not ready
 */
export function eagerEngine(backendName: string): Engine {
  if ((tf.findBackend(backendName) as tf.KernelBackend | null) === null) {
    throw new BackendMissingError(backendName);
  }
  registerMissingGradients();
  const withBackend = <T>(body: () => T): T => onBackend(backendName, body);
  return {
    description: `tfjs ${backendName}, op by op`,
    createVariable: (name, spec, initial) => new EagerVariable(name, spec, initial, withBackend),
    allocate: (spec) => new ArrayBackedBuffer(spec, new Float32Array(numElements(spec.shape))),
    hold: (variable) => Promise.resolve(new ArrayBackedBuffer(variable.spec, variable.readSync() as Float32Array)),
    upload: (spec, value) => withBackend(() => new EagerTensor(spec, tensorOf(spec, value))),
    compile: (definition) => eagerProgram(definition, withBackend),
    [Symbol.asyncDispose]: () => Promise.resolve(),
  };
}

type OnBackend = <T>(body: () => T) => T;

function onBackend<T>(name: string, body: () => T): T {
  // This is undefined until a backend has been used, and null once the active one has been removed.
  const previousBackend = tf.getBackend() as string | null | undefined;
  // This is synchronous, because the backend is ready.
  void tf.setBackend(name);
  try {
    return body();
  } finally {
    if (previousBackend != null) {
      void tf.setBackend(previousBackend);
    }
  }
}

/** Creates a tfjs tensor. tfjs has no uint8, so such values become float32. */
function tensorOf(spec: TensorSpec, source: HostArray | HostBuffer): tf.Tensor {
  const value = ArrayBuffer.isView(source) ? source : (source as ArrayBackedBuffer).values;
  const dtype = spec.dtype === 'uint8' ? 'float32' : spec.dtype;
  // tfjs keeps the array that it is given, so it gets a copy.
  const copy = dtype === 'float32' ? Float32Array.from(value) : value.slice();
  return tf.keep(tf.tensor(copy, [...spec.shape], dtype));
}

class ArrayBackedBuffer implements HostBuffer {
  readonly spec: TensorSpec;
  readonly values: Float32Array;

  constructor(spec: TensorSpec, values: Float32Array) {
    this.spec = spec;
    this.values = values;
  }

  read(begin: number, into: Float32Array): void {
    into.set(this.values.subarray(begin, begin + into.length));
  }

  write(begin: number, values: Float32Array): void {
    this.values.set(values, begin);
  }

  [Symbol.dispose](): void {}
}

class EagerTensor implements DeviceTensor {
  readonly spec: TensorSpec;
  readonly tensor: tf.Tensor;

  constructor(spec: TensorSpec, tensor: tf.Tensor) {
    this.spec = spec;
    this.tensor = tensor;
  }

  async read(): Promise<HostArray> {
    const values = await this.tensor.data();
    return this.spec.dtype === 'uint8' ? Uint8Array.from(values) : values.slice();
  }

  [Symbol.dispose](): void {
    this.tensor.dispose();
  }
}

class EagerVariable implements Variable {
  readonly name: string;
  readonly spec: TensorSpec;
  readonly #withBackend: OnBackend;
  tensor: tf.Tensor;

  constructor(name: string, spec: TensorSpec, initial: HostArray | HostBuffer, withBackend: OnBackend) {
    this.name = name;
    this.spec = spec;
    this.#withBackend = withBackend;
    this.tensor = withBackend(() => tensorOf(spec, initial));
  }

  snapshot(): DeviceTensor {
    return this.#withBackend(() => new EagerTensor(this.spec, tf.keep(tf.clone(this.tensor))));
  }

  readSync(): HostArray {
    const values = this.tensor.dataSync();
    return this.spec.dtype === 'uint8' ? Uint8Array.from(values) : values.slice();
  }

  write(value: HostArray | HostBuffer): void {
    this.replace(this.#withBackend(() => tensorOf(this.spec, value)));
  }

  replace(tensor: tf.Tensor): void {
    this.tensor.dispose();
    this.tensor = tensor;
  }

  [Symbol.dispose](): void {
    this.tensor.dispose();
  }
}

function eagerProgram(definition: ProgramDefinition, withBackend: OnBackend): Program {
  const { name } = definition;
  return {
    name,
    ports: [],
    // There is no graph here, so there are no collective ops, no FLOP count and nothing to hash.
    hash: name,
    flops: null,
    prepare: () => undefined,
    // eslint-disable-next-line @typescript-eslint/require-await -- the contract's errors are rejections
    async run(inputs, options: RunOptions = {}) {
      if (options.signal?.aborted === true) {
        throw new RunAbandonedError(name, /* updatesVariables */ false, { cause: options.signal.reason });
      }
      if (options.collectives !== undefined) {
        throw new ProgramDefinitionError(name, 'it runs op by op, for one worker; collectives need a compiling engine');
      }
      return withBackend(() => runBody(definition, inputs));
    },
    [Symbol.dispose]: () => undefined,
  };
}

/** Runs a program's function eagerly with tfjs, and then applies the updates that it made to its variables. */
function runBody(
  definition: ProgramDefinition,
  inputValues: Readonly<Record<string, HostArray | DeviceTensor>>,
): Record<string, DeviceTensor> {
  const variables = definition.variables as Readonly<Record<string, EagerVariable>>;
  const inputs = Object.entries(definition.inputs).map(([name, spec]) => {
    const value = checkedInput(definition, name, inputValues[name], EagerTensor);
    return [name, value instanceof EagerTensor ? tf.keep(tf.clone(value.tensor)) : tensorOf(spec, value)] as const;
  });
  const updates = new Map<string, tf.Tensor>();
  try {
    const outputs = tf.tidy(() => {
      const values = Object.fromEntries(
        Object.entries(variables).map(([name, { tensor }]) => [name, tf.clone(tensor)]),
      );
      // A flat variable packs several parameters (parts), like FSDP's `FlatParameter`. The function sees each by name.
      for (const [vector, parts] of Object.entries(definition.parts ?? {})) {
        const lengths = parts.map(({ shape }) => tf.util.sizeFromShape([...shape]));
        const pieces = tf.split(values[vector] as tf.Tensor, lengths);
        parts.forEach(({ name, shape }, index) => {
          // A part that the function does not use has no name.
          if (name !== null) values[name] = tf.reshape(pieces[index] as tf.Tensor, [...shape]);
        });
      }
      const returned = definition.body(scopeOf(definition, Object.fromEntries(inputs), values, updates));
      updates.forEach((tensor) => tf.keep(tensor));
      return Object.entries(returned).map(([name, tensor]) => [name, tf.keep(tf.clone(tensor))] as const);
    });
    updates.forEach((tensor, name) => variables[name]?.replace(tensor));
    return Object.fromEntries(
      outputs.map(([name, tensor]) => {
        const spec: TensorSpec = { shape: tensor.shape, dtype: tensor.dtype as TensorSpec['dtype'] };
        return [name, new EagerTensor(spec, tensor)];
      }),
    );
  } finally {
    inputs.forEach(([, tensor]) => tensor.dispose());
  }
}

/** Returns what a program's function may read and assign. Assignments are collected in `updates`, and not yet applied. */
function scopeOf(
  definition: ProgramDefinition,
  inputs: Readonly<Record<string, tf.Tensor>>,
  variables: Readonly<Record<string, tf.Tensor>>,
  updates: Map<string, tf.Tensor>,
): ProgramScope {
  const variableOrThrow = (name: string): tf.Tensor => {
    const tensor = variables[name];
    if (tensor === undefined) {
      throw new ProgramDefinitionError(definition.name, `updates '${name}', which is not among its variables`);
    }
    return tensor;
  };
  const assign = (name: string, tensor: tf.Tensor): void => {
    if (updates.has(name)) {
      throw new ProgramDefinitionError(
        definition.name,
        `variable '${name}' is updated twice; combine the updates into one`,
      );
    }
    variableOrThrow(name);
    updates.set(name, tf.clone(tensor));
  };
  return {
    inputs,
    variables,
    assign,
    rowsOf: (name, rows_K) => tf.gather(variableOrThrow(name), rows_K),
    assignRows: (name, rows_K, rows) =>
      // Adding 0 makes a copy, because tfjs's cpu backend scatters into the tensor that it is given.
      assign(name, tf.tensorScatterUpdate(tf.add(variableOrThrow(name), 0), tf.expandDims(rows_K, 1), rows)),
    applyMomentum({ variable, accumulator, gradient, learningRate, momentum, nesterov }) {
      const velocity = tf.add(tf.mul(variableOrThrow(accumulator), momentum), gradient);
      const direction = nesterov ? tf.add(gradient, tf.mul(momentum, velocity)) : velocity;
      assign(accumulator, velocity);
      assign(variable, tf.sub(variableOrThrow(variable), tf.mul(learningRate, direction)));
    },
    applyAdam(update) {
      const { variable, firstMoment, secondMoment, gradient, learningRate, step } = update;
      const { beta1, beta2, epsilon, weightDecay = 0 } = update;
      const first = tf.add(tf.mul(variableOrThrow(firstMoment), beta1), tf.mul(gradient, 1 - beta1));
      const second = tf.add(tf.mul(variableOrThrow(secondMoment), beta2), tf.mul(tf.square(gradient), 1 - beta2));
      // This computes 1 − βᵗ without cancellation in float32.
      const correction = (beta: number): tf.Tensor => tf.neg(tf.expm1(tf.mul(step, Math.log(beta))));
      const denominator = tf.add(tf.sqrt(tf.div(second, correction(beta2))), epsilon);
      const decayed = tf.mul(variableOrThrow(variable), tf.sub(1, tf.mul(learningRate, weightDecay)));
      assign(firstMoment, first);
      assign(secondMoment, second);
      assign(variable, tf.sub(decayed, tf.mul(learningRate, tf.div(tf.div(first, correction(beta1)), denominator))));
    },
  };
}
