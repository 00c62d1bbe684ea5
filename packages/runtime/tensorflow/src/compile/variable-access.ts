import * as tf from '@tensorflow/tfjs-core';
import type { KernelBackend } from '../backend/backend-contract.ts';
import type { Pointer } from '../c-api/declarations.ts';
import { DT, dtypeOf, numElements } from '../dtypes.ts';
import type { AdamUpdate, MomentumUpdate, ProgramDefinition, TensorSpec } from '../engine.ts';
import { ProgramDefinitionError } from '../errors.ts';
import { boolAttribute, type GraphNode, operationOf, typeAttribute } from './graph.ts';
import type { Trace } from './trace.ts';
import { SPLITS_VARIABLE } from './xla-support.ts';

// A TensorFlow graph reaches a variable through a resource handle, and runs independent ops in any order. So an update
// could overtake a read of the same variable. To prevent that, updates are queued during tracing, and `finish` adds
// each with control dependencies on the reads. A traced function thus sees only old values.
//
// A flat variable packs many tensors (its parts) into one vector, like FSDP's `FlatParameter`.
// A `GraphNode` is a symbolic tensor, and `graph.add1` adds an op with one output.

type Parts = NonNullable<ProgramDefinition['parts']>[string];
type Read = { readonly variable: string; readonly node: GraphNode };

interface PendingUpdate {
  readonly type: string;
  /** The op changes these variables, so it runs after all reads of them. */
  readonly changes: readonly string[];
  readonly inputs: readonly GraphNode[];
  readonly attributes: readonly ReturnType<typeof typeAttribute>[];
  /** The amount that AdamW subtracts from the weights: learning rate · weight decay · weights. */
  readonly decay: GraphNode | undefined;
}

/** Adds the reads and updates of variables to a graph that is being traced. */
export class VariableAccess {
  /** The placeholders for the variables' resource handles, in the order of the definition. */
  readonly resources: Map<string, GraphNode> = new Map();
  /** The value of each variable, and of each named part. */
  readonly values: Map<string, GraphNode> = new Map();
  readonly #trace: Trace;
  readonly #backend: KernelBackend;
  readonly #definition: ProgramDefinition;
  /** The op that reads each variable. A part has the entry of its variable. */
  readonly #reads = new Map<string, Read>();
  /** The reads of each variable that the traced function has used. The variable's update waits for them. */
  readonly #usedReads = new Map<string, Set<GraphNode>>();
  readonly #pending: PendingUpdate[] = [];
  readonly #changed = new Set<string>();

  constructor(trace: Trace, backend: KernelBackend, definition: ProgramDefinition) {
    this.#trace = trace;
    this.#backend = backend;
    this.#definition = definition;
    // Under mixed precision, one op casts all `castTogether` weights to 16 bits, which saves GPU kernel launches.
    const toCast = new Set(definition.castTogether);
    for (const [variable, { spec }] of Object.entries(definition.variables)) {
      const value = this.#addVariable(variable, spec);
      const parts = definition.parts?.[variable];
      if (parts === undefined) continue;
      const partValues = this.#splitIntoParts(variable, value, parts);
      // If all parts are to be cast, the flat variable is cast as it is, which saves a concatenation.
      if (parts.every(({ name }) => name !== null && toCast.has(name))) {
        trace.castTogether(partValues, /* their concatenation */ value);
        for (const { name } of parts) toCast.delete(name as string);
      }
    }
    trace.castTogether([...toCast].map((name) => this.values.get(name) as GraphNode));
  }

  /** Adds a variable's resource handle and the op that reads it, and returns its value. */
  #addVariable(variable: string, spec: TensorSpec): GraphNode {
    const { graph } = this.#trace;
    const resource = graph.placeholder(`variable_${variable}`, [], DT.RESOURCE);
    const read = graph.add1('ReadVariableOp', [resource], [typeAttribute('dtype', dtypeOf(spec.dtype))]);
    // A read has no static shape. The Reshape gives it one, and copies nothing.
    const value = graph.reshape(read, spec.shape);
    this.resources.set(variable, resource);
    this.#reads.set(variable, { variable, node: read });
    this.values.set(variable, value);
    return value;
  }

  /** Makes the parts of a flat variable readable by name, and returns their values. An unused part has no name. */
  #splitIntoParts(variable: string, value: GraphNode, parts: Parts): GraphNode[] {
    const { graph } = this.#trace;
    const read = this.#reads.get(variable) as Read;
    const lengths = parts.map(({ shape }) => numElements(shape));
    const pieces = graph.split(value, lengths, [SPLITS_VARIABLE]);
    return parts.map(({ name, shape }, index) => {
      // Collective ops start in the order of their depth in the graph. A part gets its variable's depth, so that this
      // order does not depend on how parameters are packed.
      const part = { ...graph.reshape(pieces[index] as GraphNode, shape), depth: value.depth };
      if (name !== null) {
        this.values.set(name, part);
        this.#reads.set(name, read);
      }
      return part;
    });
  }

  /**
   * Wraps the variables' tensors in getters that record each use. Nothing waits for an unused read, so TensorFlow
   * prunes it. That matters for a variable that is updated by rows, because reading all of it would copy it.
   */
  trackReads(tensors: Readonly<Record<string, tf.Tensor>>): Readonly<Record<string, tf.Tensor>> {
    const tracked = {};
    for (const [name, tensor] of Object.entries(tensors)) {
      const get = (): tf.Tensor => {
        this.#readAndRecord(name);
        return tensor;
      };
      Object.defineProperty(tracked, name, { enumerable: true, get });
    }
    return tracked;
  }

  /** Reads only some rows of a variable, like `index_select`. */
  rowsOf(variable: string, rows: tf.Tensor1D): GraphNode {
    const { graph } = this.#trace;
    const spec = this.#definition.variables[variable]?.spec;
    const gathered = graph.add1(
      'ResourceGather',
      [this.#resource(variable), this.#indices(rows)],
      [typeAttribute('dtype', this.#dtype(variable)), typeAttribute('Tindices', DT.INT32)],
    );
    this.#recordRead(variable, gathered);
    return graph.reshape(gathered, [rows.shape[0], ...(spec?.shape.slice(1) ?? [])]);
  }

  assignRows(variable: string, rows: tf.Tensor1D, value: tf.Tensor): void {
    this.#queueUpdate(
      'ResourceScatterUpdate',
      [variable],
      [this.#resource(variable), this.#indices(rows), this.#float32Node(value)],
      [typeAttribute('dtype', this.#dtype(variable)), typeAttribute('Tindices', DT.INT32)],
    );
  }

  assign(variable: string, value: tf.Tensor): void {
    const inputs = [this.#resource(variable), this.#float32Node(value)];
    this.#queueUpdate('AssignVariableOp', [variable], inputs, [typeAttribute('dtype', this.#dtype(variable))]);
  }

  applyMomentum(update: MomentumUpdate): void {
    const resources = [update.variable, update.accumulator].map((name) => this.#resource(name));
    const operands = [update.learningRate, update.gradient, update.momentum].map((tensor) => this.#float32Node(tensor));
    const attributes = [typeAttribute('T', DT.FLOAT), boolAttribute('use_nesterov', update.nesterov)];
    // This op matches PyTorch's SGD. ResourceApplyKerasMomentum would differ once the learning rate changes.
    this.#queueUpdate(
      'ResourceApplyMomentum',
      [update.variable, update.accumulator],
      [...resources, ...operands],
      attributes,
    );
  }

  applyAdam(update: AdamUpdate): void {
    const { beta1, beta2, epsilon, step, variable, weightDecay = 0 } = update;
    // 1 − βᵗ is computed as −expm1(t · ln β), because 1 − 0.999ᵗ has only five digits in float32. β is rounded as the
    // op rounds it.
    const correction = (beta: number) => tf.neg(tf.expm1(tf.mul(step, Math.log(Math.fround(beta)))));
    const sqrtSecondCorrection = tf.sqrt(correction(beta2));
    // The op computes lr · √(1−β2ᵗ)/(1−β1ᵗ) · m / (√v + ε) from the powers βᵗ, but PyTorch adds ε to √(v/(1−β2ᵗ)). So
    // the op gets powers of 0, and both corrections are folded into its lr and ε.
    const learningRate = tf.div(tf.mul(update.learningRate, sqrtSecondCorrection), correction(beta1));
    const zero = this.#float32Node(tf.scalar(0));
    const decay =
      weightDecay === 0 ? undefined : this.#scaledVariable(variable, tf.mul(update.learningRate, weightDecay));
    const changes = [variable, update.firstMoment, update.secondMoment];
    const inputs = [
      ...changes.map((name) => this.#resource(name)),
      /* beta1_power */ zero,
      /* beta2_power */ zero,
      this.#float32Node(learningRate),
      this.#float32Node(tf.scalar(beta1)),
      this.#float32Node(tf.scalar(beta2)),
      this.#float32Node(tf.mul(sqrtSecondCorrection, epsilon)),
      this.#float32Node(update.gradient),
    ];
    this.#queueUpdate('ResourceApplyAdam', changes, inputs, [typeAttribute('T', DT.FLOAT)], decay);
  }

  #scaledVariable(variable: string, factor: tf.Tensor): GraphNode {
    return this.#trace.graph.add1(
      'Mul',
      [this.#readAndRecord(variable), this.#float32Node(factor)],
      [typeAttribute('T', DT.FLOAT)],
    );
  }

  /** Adds the updates to the graph, and returns their ops. */
  finish(): Pointer[] {
    return this.#pending.map(({ type, changes, inputs, attributes, decay }) => {
      const reads = changes.flatMap((name) => [...(this.#usedReads.get(name) ?? [])].map(operationOf));
      const { graph } = this.#trace;
      if (decay === undefined) return graph.addOperation(type, inputs, attributes, reads);
      // AdamW runs in three steps: the reads, `weights -= decay`, and Adam's op.
      const weights = inputs[0] as GraphNode;
      const operands = [weights, decay];
      const operation = graph.addOperation('AssignSubVariableOp', operands, [typeAttribute('dtype', DT.FLOAT)], reads);
      return graph.addOperation(type, inputs, attributes, [{ operation, depth: decay.depth + 1 }]);
    });
  }

  #readAndRecord(name: string): GraphNode {
    const { variable, node } = this.#reads.get(name) as Read;
    this.#recordRead(variable, node);
    return node;
  }

  #recordRead(variable: string, read: GraphNode): void {
    this.#usedReads.set(variable, (this.#usedReads.get(variable) ?? new Set<GraphNode>()).add(read));
  }

  #dtype(variable: string): number {
    return this.values.get(variable)?.dtype ?? DT.FLOAT;
  }

  #indices(rows: tf.Tensor1D): GraphNode {
    const [id] = this.#backend.getInputTensorIds([rows]);
    return this.#trace.node(id as number);
  }

  #queueUpdate(
    type: string,
    changes: readonly string[],
    inputs: readonly GraphNode[],
    attributes: PendingUpdate['attributes'],
    decay?: GraphNode,
  ): void {
    for (const name of changes) {
      if (this.#changed.has(name)) {
        throw new ProgramDefinitionError(
          this.#definition.name,
          `variable '${name}' is updated twice; combine the updates into one`,
        );
      }
      this.#changed.add(name);
    }
    this.#pending.push({ type, changes, inputs, attributes, decay });
  }

  #resource(name: string): GraphNode {
    const resource = this.resources.get(name);
    if (resource === undefined) {
      throw new ProgramDefinitionError(this.#definition.name, `updates '${name}', which is not among its variables`);
    }
    return resource;
  }

  #float32Node(value: tf.Tensor): GraphNode {
    const [id] = this.#backend.getInputTensorIds([value]);
    return this.#trace.float32(id as number);
  }
}
