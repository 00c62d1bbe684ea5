import { isInstance } from '@circlet/common/internal/realms';
import * as tf from '@tensorflow/tfjs-core';
import { TraceAssignError, TraceGradientError, TraceRandomError, TraceUnusedError } from '../errors.ts';

/** Describes the op and the line of the user's code that is being traced, for error messages. */
export interface TracePosition {
  /** Returns, for example, `in GatherV2, at step.ts:12:7`. It names `op` if the stack does not show an op yet. */
  where(op?: string): string;
}

/** The names of a traced function's inputs and variables, by tensor id. */
export type TensorNames = ReadonlyMap<number, string>;

interface GuardedEngine {
  startScope(name?: string): void;
  runKernelFunc(parameters: { kernelName?: string }): unknown;
  gradients(f: () => tf.Tensor, xs: tf.Tensor[], dy?: tf.Tensor, allowNoGradients?: boolean): GradientResult;
}

interface GradientResult {
  value: tf.Tensor;
  grads: (tf.Tensor | null | undefined)[];
}

/** Tracks where tracing is. `guarded` keeps the names of the running tfjs kernels in `kernels`, innermost last. */
export function tracePosition(): TracePosition & { readonly kernels: string[] } {
  const kernels: string[] = [];
  return {
    kernels,
    where(fallbackOp) {
      const stack = currentStack();
      const optimizer = /\b(\w+Optimizer)\./.exec(stack)?.[1];
      const op = optimizer === undefined ? (kernels.at(-1) ?? tfjsOp(stack) ?? fallbackOp) : `tf.train's ${optimizer}`;
      const location = userLocation(stack);
      return `in ${op ?? 'the body itself'}${location === undefined ? '' : `, at ${location}`}`;
    },
  };
}

/** Finds the outermost tfjs op in a stack trace. tfjs names its functions like `whereAsync_` and `randomNormal__op`. */
function tfjsOp(stack: string): string | undefined {
  const names = [...stack.matchAll(/at (?:async )?(?:\w+\.)?(\w+?)_(?:_op)? /g)].map(([, name]) => name);
  const name = names.at(-1);
  return name === undefined ? undefined : `tf.${name}`;
}

/** This matches the scopes of the tfjs ops that draw random numbers in JavaScript. */
const RANDOM_OP_SCOPE = /^(rand|random\w+|truncatedNormal|multinomial)__op$/;

/**
 * Runs `body`, a function that is being traced into a graph as by `torch.jit.trace`. Meanwhile tfjs is patched to throw
 * for code that a graph cannot repeat: random numbers drawn in JavaScript (every step would get the same ones),
 * assignments to tfjs variables (only JavaScript would see them), and missing gradients.
 */
export function guarded<T>(position: TracePosition & { kernels: string[] }, names: TensorNames, body: () => T): T {
  const restore = [guardEngine(position, names), forbidRandomness(position), forbidAssignment(position)];
  try {
    return body();
  } finally {
    for (const undo of restore.reverse()) {
      undo();
    }
  }
}

/** Patches tfjs's engine to track the running kernel and to report unused gradients. Returns the function that undoes it. */
function guardEngine(position: TracePosition & { kernels: string[] }, names: TensorNames): () => void {
  const engine = tf.engine() as unknown as GuardedEngine;
  const runKernelFunc = engine.runKernelFunc.bind(engine);
  const gradients = engine.gradients.bind(engine);
  engine.runKernelFunc = (parameters) => {
    position.kernels.push(parameters.kernelName ?? 'a function with a gradient of its own');
    try {
      return runKernelFunc(parameters);
    } finally {
      position.kernels.pop();
    }
  };
  engine.gradients = (f, xs, dy, allowNoGradients = false) => {
    const where = position.where();
    // tfjs is told to allow missing gradients, so that the error below can name the unused tensors.
    const result = explainMissingGradient(where, () => gradients(f, xs, dy, true));
    const unused = xs.flatMap((x, index) =>
      result.grads[index] == null ? [names.get(x.id) ?? `argument ${index}`] : [],
    );
    if (!allowNoGradients && unused.length > 0) {
      throw new TraceUnusedError(where, unused);
    }
    return result;
  };
  return () => {
    // Both methods live on the prototype, so deleting the patches restores them.
    delete (engine as Partial<GuardedEngine>).runKernelFunc;
    delete (engine as Partial<GuardedEngine>).gradients;
  };
}

function explainMissingGradient(where: string, compute: () => GradientResult): GradientResult {
  try {
    return compute();
  } catch (error) {
    const op = isInstance(error, Error)
      ? /gradient function not found for (.+?)\.?$/.exec(error.message)?.[1]
      : undefined;
    throw op === undefined ? error : new TraceGradientError(where, op, { cause: error });
  }
}

function forbidRandomness(position: TracePosition): () => void {
  const refuse = (op: string): never => {
    throw new TraceRandomError(position.where(op));
  };
  const { random } = Math;
  Math.random = () => refuse('Math.random');
  // With a seed, tfjs never calls Math.random. So random ops are also recognized by the scope that each opens.
  const engine = tf.engine() as unknown as GuardedEngine;
  const startScope = engine.startScope.bind(engine);
  engine.startScope = (name) => {
    const randomOp = RANDOM_OP_SCOPE.exec(name ?? '')?.[1];
    if (randomOp !== undefined) {
      refuse(`tf.${randomOp}`);
    }
    startScope(name);
  };
  return () => {
    Math.random = random;
    delete (engine as Partial<GuardedEngine>).startScope;
  };
}

function forbidAssignment(position: TracePosition): () => void {
  const { assign } = tf.Variable.prototype;
  tf.Variable.prototype.assign = function (this: tf.Variable) {
    throw new TraceAssignError(position.where(), this.name);
  };
  return () => {
    tf.Variable.prototype.assign = assign;
  };
}

/** Returns `file:line:column` of the innermost stack frame outside tfjs and Circlet, if there is one. */
function userLocation(stack: string): string | undefined {
  const frames = stack.split('\n').filter((line) => line.trimStart().startsWith('at '));
  // Plugins are imported with a query in their URL, which marks them as user code even inside node_modules.
  const frame = frames.find((line) => URL_QUERY.test(line) || !LIBRARY_FRAME.test(line))?.replace(URL_QUERY, '');
  return frame === undefined ? undefined : /\(?(?:file:\/\/)?([^\s()]+:\d+:\d+)\)?\s*$/.exec(frame)?.[1];
}

/** Returns a stack trace that is deep enough to reach the user's frame below tfjs's ops. */
function currentStack(): string {
  const { stackTraceLimit } = Error;
  Error.stackTraceLimit = 50;
  try {
    return new Error().stack ?? '';
  } finally {
    Error.stackTraceLimit = stackTraceLimit;
  }
}

const URL_QUERY = /\?[\w-]+=\w+(?=:\d)/;

/** This matches frames in node_modules, Circlet's builds and the sources that it traces, tfjs, and Node itself. */
const LIBRARY_FRAME =
  /node_modules[\\/]|[\\/](?:packages|apps)[\\/](?:(?:cluster|recognition|runtime)[\\/])?\w+[\\/]dist[\\/]|[\\/]packages[\\/](?:backbone|loss|training)[\\/]src[\\/]|[\\/]tfjs-\w+[\\/]|[\\/](?:packages[\\/]runtime|@circlet)[\\/](?:tensorflow|ops)[\\/](?:src|dist)[\\/]|\(?node:|<anonymous>|\bnative\b/;
