import { registerTfjsBackend } from './backend/tfjs-backend.ts';
import { compileProgram } from './compile/compiled-program.ts';
import { NativeVariable, placeTensor, placeTensorAsync } from './compile/device-values.ts';
import { NativeBuffer } from './compile/host-buffer.ts';
import type { Engine, Program } from './engine.ts';
import { gpusOf, type Runtime } from './runtime.ts';

let numEngines = 0;

/** Returns the engine that compiles tfjs functions into TensorFlow graphs, and runs them on the GPU or CPU. */
export function tensorflowEngine(runtime: Runtime): Engine {
  const tfjs = registerTfjsBackend(runtime);
  // All engines of a process share one eager context, so their functions, variables and queues need a name prefix.
  const prefix = `circlet${numEngines++}`;
  let numNames = 0;
  // This listener is called when a program's first run begins. Disposing of its result tells it that the run has ended.
  let onFirstRun: (() => Disposable) | undefined;
  return {
    description: describe(runtime),
    usesGpu: gpusOf(runtime).length > 0,
    createVariable: (name, spec, initial) =>
      new NativeVariable(runtime, name, `${prefix}/variable${numNames++}`, spec, initial),
    allocate: (spec) => new NativeBuffer(runtime, spec),
    hold: (variable) => (variable as NativeVariable).hold(),
    upload: (spec, value) => placeTensor(runtime, spec, value),
    uploadAsync: (spec, parts) => placeTensorAsync(runtime, spec, parts),
    compile(definition) {
      const functionName = `${prefix}_${definition.name.replaceAll(/\W/g, '_')}_${numNames++}`;
      const program = compileProgram(runtime, tfjs, definition, functionName);
      return withFirstRunListener(program, () => onFirstRun?.());
    },
    onFirstRun: (listener) => void (onFirstRun = listener),
    [Symbol.asyncDispose]: () => Promise.resolve(),
  };
}

/** A program's first run compiles kernels. This calls `listener` before it, and disposes of the result after it. */
function withFirstRunListener(program: Program, listener: () => Disposable | undefined): Program {
  const run = program.run.bind(program);
  let hasRun = false;
  // The run after an abandoned one still waits for the compiler, so it counts as the first too.
  const runFirst: Program['run'] = async (...args) => {
    using _compiling = listener();
    const outputs = await run(...args);
    hasRun = true;
    return outputs;
  };
  program.run = (...args) => (hasRun ? run(...args) : runFirst(...args));
  return program;
}

function describe({ version, devices, emulatesBf16, options }: Runtime): string {
  const { intraOpThreads, tf32, xla, deterministic } = options;
  const cpu = emulatesBf16 ? 'CPU without bf16' : 'CPU';
  const gpus = gpusOf({ devices }).length;
  return [
    `TensorFlow ${version} on ${gpus > 0 ? `${gpus} GPU` : cpu}`,
    ...(intraOpThreads === undefined ? [] : [`${intraOpThreads} ${intraOpThreads === 1 ? 'thread' : 'threads'}`]),
    ...(tf32 === true && gpus > 0 ? ['TF32'] : []),
    ...(xla === true ? ['XLA'] : []),
    ...(deterministic === true ? ['deterministic'] : []),
  ].join(', ');
}
