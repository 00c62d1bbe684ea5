import { CircletError, commandLine, readable } from '@circlet/common';
import { compilerRemedy, WITHOUT_XLA } from './cuda-compiler.ts';

/**
 * The base class of this package's errors. docs/reference/errors.md has the remedy for each code.
 *
 * Several concern tracing. As with `torch.compile`, a tfjs function runs once on symbolic tensors, which have shapes
 * but no values, and its ops are recorded. The resulting graph is called a program, and an engine compiles and runs it.
 */
export abstract class TensorFlowError extends CircletError {
  abstract override readonly code: `CIRCLET_TENSORFLOW_${string}`;
}

/** TensorFlow's shared libraries are missing or cannot be opened. */
export class RuntimeLoadError extends TensorFlowError {
  readonly code = 'CIRCLET_TENSORFLOW_LOAD';
  readonly directory: string;

  constructor(directory: string, reason: string, options?: ErrorOptions) {
    super(`TensorFlow cannot be loaded from ${directory}: ${reason}; run '${commandLine('install')}'`, options);
    this.directory = directory;
  }
}

/** The GPUs cannot be listed, or the requested device is not available. */
export class DeviceError extends TensorFlowError {
  readonly code = 'CIRCLET_TENSORFLOW_DEVICE';
  /** This is set when the driver does not answer, and undefined when the user's choice of devices is the cause. */
  declare readonly fault?: 'driver';
  /** If the fault is that of single GPUs, these are their entries for CUDA_VISIBLE_DEVICES. */
  declare readonly dead?: readonly string[];
}

/** TensorFlow refused or failed an operation; `status` is its TF_Code. */
export class OperationError extends TensorFlowError {
  readonly code = 'CIRCLET_TENSORFLOW_OPERATION';
  readonly operation: string;
  readonly status: number;
  /** TensorFlow's own message. */
  readonly reason: string;

  constructor(operation: string, status: number, message: string, remedy: string | null = compilerRemedy(message)) {
    // Only a failed kernel compilation has a remedy. It comes first, because long messages are cut in transit.
    super(`${remedy === null ? '' : `${remedy} `}${operation}: ${message}`);
    this.operation = operation;
    this.status = status;
    this.reason = message;
  }
}

/** XLA could not compile or run its part of a program, for a reason other than a lack of memory or a device fault. */
export class XlaError extends OperationError {
  constructor({ operation, status, reason }: OperationError) {
    super(operation, status, reason, WITHOUT_XLA);
  }
}

/** TensorFlow was started a second time with other options, but a process can configure it only once. */
export class RuntimeStartedError extends TensorFlowError {
  readonly code = 'CIRCLET_TENSORFLOW_STARTED';

  constructor(current: object, wanted: object) {
    super(
      `TensorFlow already runs in this process with ${JSON.stringify(current)}, not ${JSON.stringify(wanted)}; ` +
        `start a separate process for other options`,
    );
  }
}

/** A traced function needs the values of a symbolic tensor, or uses a tensor from the tracing of another function. */
export class TraceValueError extends TensorFlowError {
  readonly code = 'CIRCLET_TENSORFLOW_TRACE_VALUE';

  constructor(where: string, problem: string) {
    super(
      `the traced function ${problem} (${where}); ` +
        `keep dataSync, data and booleanMaskAsync out of it, and use tf.where or a float mask instead of branching on values`,
    );
  }
}

/** A traced function captures a large tensor, which would be stored in the graph instead of passed as an input. */
export class TraceConstantError extends TensorFlowError {
  readonly code = 'CIRCLET_TENSORFLOW_TRACE_CONSTANT';

  constructor(where: string, shape: readonly number[], bytes: number, limit: number) {
    super(
      `the traced function has a constant of shape [${shape.join(', ')}], ${bytes} bytes (${where}); ` +
        `at most ${limit} are allowed: make it an nn.parameter of a backbone, or a tf.variable that a loss creates in build`,
    );
  }
}

/** A traced function draws random numbers in JavaScript, which would be the same at every step. */
export class TraceRandomError extends TensorFlowError {
  readonly code = 'CIRCLET_TENSORFLOW_TRACE_RANDOM';

  constructor(where: string) {
    super(
      `the traced function draws random numbers that would be the same in every step (${where}); ` +
        `use nn.dropout in a backbone, or draw fixed numbers beforehand in build`,
    );
  }
}

/** A traced function assigns to a tfjs variable. That would happen once while tracing, and not in each run. */
export class TraceAssignError extends TensorFlowError {
  readonly code = 'CIRCLET_TENSORFLOW_TRACE_ASSIGN';

  constructor(where: string, variable: string) {
    super(
      `the traced function assigns the tfjs variable '${variable}', as tf.train optimisers do (${where}); only this trace ` +
        `would see it: leave training to the recipe's optimizer, and keep state in a tf.variable(initial, false) that a loss creates in build`,
    );
  }
}

/** A traced function differentiates through an op that has no gradient. */
export class TraceGradientError extends TensorFlowError {
  readonly code = 'CIRCLET_TENSORFLOW_TRACE_GRADIENT';
  readonly op: string;

  constructor(where: string, op: string, options?: ErrorOptions) {
    super(
      `the traced function needs the gradient of ${op}, which has none (${where}); ` +
        `compute it from ops that have one, or keep it off the path with stopGradient from 'circlet'`,
      options,
    );
    this.op = op;
  }
}

/** A traced function asks for the gradient of a tensor on which the loss does not depend. */
export class TraceUnusedError extends TensorFlowError {
  readonly code = 'CIRCLET_TENSORFLOW_TRACE_UNUSED';
  readonly parameters: readonly string[];

  constructor(where: string, parameters: readonly string[]) {
    super(
      `the result does not depend on ${parameters.join(', ')}, of which the traced function wants the gradient (${where}); ` +
        `use them in the forward pass, or remove them`,
    );
    this.parameters = parameters;
  }
}

/** A program was defined or called wrongly, for example with an input of the wrong shape. */
export class ProgramDefinitionError extends TensorFlowError {
  readonly code = 'CIRCLET_TENSORFLOW_PROGRAM';

  constructor(program: string, problem: string) {
    super(`program '${program}': ${problem}`);
  }
}

/** The caller cancelled the execution of a program through its AbortSignal. */
export class RunAbandonedError extends TensorFlowError {
  readonly code = 'CIRCLET_TENSORFLOW_ABANDONED';
  /** Whether the program updates variables, in which case some of them may have changed. */
  readonly updatesVariables: boolean;

  constructor(program: string, updatesVariables: boolean, options?: ErrorOptions) {
    super(
      `the run of program '${program}' was abandoned; ` +
        (updatesVariables
          ? 'some of its variables may have changed: restore them'
          : 'nothing has changed, run it again'),
      options,
    );
    this.updatesVariables = updatesVariables;
  }
}

/** A tfjs backend that an engine is to run on is not registered or not ready. */
export class BackendMissingError extends TensorFlowError {
  readonly code = 'CIRCLET_TENSORFLOW_BACKEND';
  readonly backend: string;

  constructor(backend: string) {
    super(
      `expected the tfjs backend '${backend}' to be ready; import its package and await tf.setBackend('${backend}') first`,
    );
    this.backend = backend;
  }
}

/** TensorFlow's shared libraries are not installed, or are not in the folder that the user named. */
export class RuntimeMissingError extends TensorFlowError {
  readonly code = 'CIRCLET_TENSORFLOW_MISSING';

  constructor(
    problem: string,
    whatToDo = `run '${commandLine('install')}', or name a folder with the libraries in CIRCLET_TENSORFLOW_DIR`,
  ) {
    super(`${problem}; ${whatToDo}`);
  }
}

/** Why the download of a wheel failed. */
type DownloadFault = 'disk-full' | 'damaged' | 'unreachable' | 'refused' | 'not-found' | 'unknown';

/** TensorFlow's libraries could not be installed. No partial files are left. */
export class InstallError extends TensorFlowError {
  readonly code = 'CIRCLET_TENSORFLOW_INSTALL';
  /** This is set when the download failed, and undefined for other causes. */
  readonly fault: DownloadFault | undefined;
  /** A download may succeed when it is repeated. */
  readonly isPassing: boolean;

  constructor(problem: string, whatToDo: string, options?: ErrorOptions & { readonly fault?: DownloadFault }) {
    super(readable(`TensorFlow cannot be installed: ${problem}; ${whatToDo}`, 1_500), options);
    this.fault = options?.fault;
    this.isPassing = this.fault !== undefined;
  }
}

/** An option for starting TensorFlow, such as a thread count, is outside its valid range. */
export class RuntimeOptionsError extends TensorFlowError {
  readonly code = 'CIRCLET_TENSORFLOW_OPTIONS';
  readonly problems: readonly string[];

  constructor(problems: readonly string[]) {
    super(`TensorFlow's options: ${problems.join('; ')}`);
    this.problems = problems;
  }
}

/** A GPU was selected for this process, but TensorFlow cannot use it. */
export class GpuUnusableError extends CircletError {
  readonly code = 'CIRCLET_WORKER_GPU_UNUSABLE';

  constructor(
    gpu: { readonly id: string; readonly name: string },
    reason: string,
    remedy: string,
    options?: ErrorOptions,
  ) {
    super(
      `TensorFlow cannot use GPU ${gpu.id} (${gpu.name}): ${reason}. ${remedy}, or pass --device=cpu to compute on the CPU.`,
      options,
    );
  }
}
