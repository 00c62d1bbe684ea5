// An ONNX graph as plain data. `format/` decodes it from a file.

/** A constant with more values than this is stored with the weights, as a frozen parameter, and not in the graph. */
export const MAX_GRAPH_CONSTANT_VALUES = 4096;

/** Every floating-point type is read as float32. Every integer type is read as int32, and saturates at its limits. */
export type OnnxType = 'float32' | 'int32' | 'bool';

export interface OnnxTensor {
  readonly dtype: OnnxType;
  readonly shape: readonly number[];
  /** The values in row-major order. They may be empty for a weight whose values come from a checkpoint. */
  readonly values: Float32Array | Int32Array | Uint8Array;
}

export type OnnxAttribute = number | string | readonly number[] | readonly string[] | OnnxTensor | OnnxGraph;

export interface OnnxNode {
  /** An op outside the default domain has its domain as a prefix: `com.microsoft.Attention`. */
  readonly opType: string;
  readonly name: string;
  /** An empty name stands for an optional input or output that is left out. */
  readonly inputs: readonly string[];
  readonly outputs: readonly string[];
  readonly attributes: Readonly<Record<string, OnnxAttribute>>;
}

export interface OnnxGraph {
  /** The version of the default domain's op set. */
  readonly opset: number;
  /** Each node comes after the nodes whose outputs it reads. */
  readonly nodes: readonly OnnxNode[];
  /** The stored tensors: weights, buffers and constants. */
  readonly initializers: ReadonlyMap<string, OnnxTensor>;
  /** The inputs that are not initializers. A dynamic axis has the size null. */
  readonly inputs: readonly {
    readonly name: string;
    readonly shape: readonly (number | null)[];
    readonly isInteger?: boolean;
  }[];
  readonly outputs: readonly string[];
  /** The initializers that the file declares as parameters. Whether another one trains is guessed from its name. */
  readonly parameters?: ReadonlySet<string>;
}

/** Returns the graphs in a node's attributes, which are the branches of an `If`. */
export function subgraphsOf({ attributes }: OnnxNode): OnnxGraph[] {
  return Object.values(attributes).filter((value) => typeof value === 'object' && 'nodes' in value);
}

/** Returns the nodes that the given tensors depend on, in order. */
export function nodesFor(nodes: readonly OnnxNode[], outputs: readonly string[]): OnnxNode[] {
  const needed = new Set(outputs);
  const kept: OnnxNode[] = [];
  for (const node of nodes.toReversed()) {
    if (!node.outputs.some((name) => name !== '' && needed.has(name))) continue;
    readsOf(node).forEach((name) => needed.add(name));
    kept.push(node);
  }
  return kept.reverse();
}

/** Returns the nodes that read each tensor. */
export function consumersOf(nodes: readonly OnnxNode[]): Map<string, OnnxNode[]> {
  const consumers = new Map<string, OnnxNode[]>();
  for (const node of nodes) {
    for (const name of new Set(node.inputs)) {
      if (!consumers.has(name)) consumers.set(name, []);
      consumers.get(name)?.push(node);
    }
  }
  return consumers;
}

/** Returns the node that computes each tensor. */
export function producersOf(nodes: readonly OnnxNode[]): Map<string, OnnxNode> {
  return new Map(nodes.flatMap((node) => node.outputs.map((name) => [name, node] as const)));
}

/** Returns the given tensors and all that are computed from their values. */
export function dependentsOf(nodes: readonly OnnxNode[], sources: readonly string[]): Set<string> {
  const names = new Set(sources);
  for (const node of nodes) {
    const isDependent = !['Shape', 'Size'].includes(node.opType) && readsOf(node).some((name) => names.has(name));
    if (isDependent) node.outputs.forEach((name) => name !== '' && names.add(name));
  }
  return names;
}

/** Returns a node's inputs and those of its branches. */
export function readsOf(node: OnnxNode): string[] {
  return [
    ...node.inputs,
    ...subgraphsOf(node).flatMap(({ outputs, nodes }) => [...outputs, ...nodes.flatMap(readsOf)]),
  ];
}
