import { createHash } from 'node:crypto';
import type { TfjsBackend } from '../backend/backend-contract.ts';
import type { Pointer } from '../c-api/declarations.ts';
import type { Program, ProgramDefinition, TensorSpec } from '../engine.ts';
import { checkedInput } from '../checked-input.ts';
import { ProgramDefinitionError } from '../errors.ts';
import { freeze, type FrozenBody } from '../freeze/freeze.ts';
import type { Runtime } from '../runtime.ts';
import { traceForThisCpu } from '../winograd/choose-algorithm.ts';
import { addFunction } from './add-function.ts';
import { NativeTensor, type NativeVariable, uploadTensor } from './device-values.ts';
import { FunctionRunner } from './function-runner.ts';
import type { TracedProgram } from './traced-program.ts';
import { addCompiledFunction } from './xla-functions.ts';

/**
 * Traces a tfjs function into a TensorFlow graph, and returns it as a `Program`: a compiled graph that can be run many
 * times. While it runs on a thread of Node's pool, JavaScript performs its collective ops.
 *
 * A graph for inference may be frozen, which folds its weights in, as `torch.jit.freeze` does. It then has no state, so
 * its runs may overlap. Any other graph allows one run at a time.
 */
export function compileProgram(
  runtime: Runtime,
  tfjs: TfjsBackend,
  definition: ProgramDefinition,
  functionName: string,
): Program {
  // Tracing also chooses between Winograd's and the direct algorithm for convolutions, which depends on the CPU.
  const traced = traceForThisCpu(runtime, tfjs, definition);
  const { frozen, changingInputs } = registerFunction(runtime, definition, traced, functionName);
  const runner = new FunctionRunner(runtime, definition, traced, functionName);
  // These handles follow the inputs in every call: a frozen graph's precomputed weights, or else the variables.
  const weightHandles =
    frozen?.weights ?? Object.values(definition.variables).map((variable) => (variable as NativeVariable).resource);
  let isRunning = false;

  return {
    name: definition.name,
    ports: runner.collectives,
    hash: programHash(definition, traced),
    flops: traced.flops,
    peakBytes: traced.graph.peakMemory.finish(),

    async run(inputs, options = {}) {
      if (isRunning && !traced.isFrozen) {
        throw new ProgramDefinitionError(definition.name, 'a run has not ended yet; await it before the next one');
      }
      if (options.signal?.aborted === true) throw runner.abandonedError(options.signal);
      isRunning = true;
      const uploads: NativeTensor[] = [];
      try {
        const values = changingInputs.map(([name, spec]) => {
          const value = checkedInput(definition, name, inputs[name], NativeTensor);
          if (value instanceof NativeTensor) return value.handle;
          const upload = uploadTensor(runtime, spec, value);
          uploads.push(upload);
          return upload.handle;
        });
        const results = await runner.run([...values, ...weightHandles], options);
        return Object.fromEntries(
          traced.outputs.map(({ name, spec }, index) => [
            name,
            new NativeTensor(runtime, spec, results[index] as Pointer),
          ]),
        );
      } finally {
        isRunning = false;
        for (const upload of uploads) upload[Symbol.dispose]();
      }
    },

    prepare(deviceInputs = []) {
      const inputs = changingInputs.map(([name, spec]) => ({ spec, isOnDevice: deviceInputs.includes(name) }));
      runner.warmUp(inputs, weightHandles);
    },

    [Symbol.dispose]: () => runner.removeWhenIdle(frozen),
  };
}

/**
 * Adds the graph to TensorFlow as a named function, after freezing it if the trace asks for that. `changingInputs` are
 * the inputs that were not folded in, which every run must pass.
 */
function registerFunction(
  runtime: Runtime,
  definition: ProgramDefinition,
  traced: TracedProgram,
  functionName: string,
): { frozen: FrozenBody | null; changingInputs: [name: string, spec: TensorSpec][] } {
  const body = { ...traced, outputs: traced.outputs.map(({ node }) => node) };
  const frozenHandles = Object.keys(definition.inputs).map((name) =>
    traced.isFrozen ? (definition.frozenInputs?.[name] as NativeTensor | undefined)?.handle : undefined,
  );
  const changingInputs = Object.entries(definition.inputs).filter((_, at) => frozenHandles[at] === undefined);
  const frozen = traced.isFrozen ? freeze(runtime, body, frozenHandles) : null;

  const add = definition.xla === true ? addCompiledFunction : addFunction;
  add(runtime, functionName, frozen ?? body);
  traced.graph.delete();
  frozen?.graph.delete();
  return { frozen, changingInputs };
}

/** Hashes the graph's structure. Ranks compare the hash to check that they have compiled the same graph. */
function programHash(definition: ProgramDefinition, traced: TracedProgram): string {
  const signature = {
    precision: definition.precision,
    inputs: definition.inputs,
    variables: Object.entries(definition.variables).map(([name, { spec }]) => [name, spec]),
    outputs: traced.outputs.map(({ name, spec }) => [name, spec]),
    // An all-gather's local length differs between ranks, but the list of all ranks' counts does not.
    collectives: traced.collectives.map(({ name, kind, lane, lengths, counts }) => [
      name,
      kind,
      lane,
      counts ?? lengths,
    ]),
    body: traced.hash,
  };
  return createHash('sha256').update(JSON.stringify(signature)).digest('hex');
}
