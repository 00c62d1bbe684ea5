import type { onnx } from '../../generated/onnx.js';

type Node = onnx.NodeProto.$Properties;
type Attribute = onnx.AttributeProto.$Properties;

/** A copied node or tensor counts as this many protobuf fields towards the file's limit. */
const FIELDS_PER_COPY = 10;
/** Exporters make one function for each module, so calls nest as deeply as modules do. */
const MAX_DEPTH = 64;

/** Gives the tensors and attributes of a function's body the meaning that they have in one call. */
interface Scope {
  readonly depth: number;
  rename(this: void, name: string | null | undefined): string;
  readonly attributes: readonly Attribute[];
}

/**
 * Replaces each call of one of a model's local functions with the function's nodes, and removes the functions.
 *
 * @param count Receives the number of protobuf fields that each copy adds, and throws when the total is too large.
 */
export function inlineFunctions(model: onnx.ModelProto.$Properties, count: (size: number) => void): void {
  const { graph, functions } = model;
  if (graph == null || functions == null || functions.length === 0) return;
  const byName = new Map(functions.map((each) => [`${each.domain}.${each.name}.${each.overload}`, each]));
  let numCalls = 0;
  graph.node = expand(graph.node, { depth: 0, rename: (name) => name ?? '', attributes: [] });
  const opsets = [...functions.flatMap(({ opsetImport }) => opsetImport ?? []), ...(model.opsetImport ?? [])];
  model.opsetImport = [...new Map(opsets.map((opset) => [opset.domain, opset])).values()];
  model.functions = [];

  /** Copies nodes into a scope. It recurses into the body of each call, and through `resolve` into subgraphs. */
  function expand(nodes: readonly Node[] | null | undefined, scope: Scope): Node[] {
    if (scope.depth > MAX_DEPTH) throw new Error(`its functions call each other more than ${MAX_DEPTH} deep`);
    return (nodes ?? []).flatMap((original) => {
      const { opType, domain, overload, name } = original;
      const input = (original.input ?? []).map(scope.rename);
      const output = (original.output ?? []).map(scope.rename);
      const attribute = (original.attribute ?? []).flatMap((each) => resolve(each, scope));
      count(FIELDS_PER_COPY + input.length + output.length + attribute.length);
      const called = byName.get(`${domain}.${opType}.${overload}`);
      if (called === undefined) return [{ ...original, name: scope.rename(name), input, output, attribute }];
      // The body's inputs and outputs take the caller's names, and its other tensors get a unique prefix.
      const prefix = `${opType?.slice(0, 100)}_${numCalls++}/`;
      const actual = new Map([
        ...(called.input ?? []).map((formal, index) => [formal, input[index] ?? ''] as const),
        ...(called.output ?? []).map((formal, index) => [formal, output[index] || prefix + formal] as const),
      ]);
      // `attributeProto` holds the function's default attributes. They come last, so that the call's own take priority.
      count(actual.size + (called.attributeProto?.length ?? 0));
      return expand(called.node, {
        depth: scope.depth + 1,
        rename: (formal) => (formal ? (actual.get(formal) ?? prefix + formal) : ''),
        attributes: [...attribute, ...(called.attributeProto ?? [])],
      });
    });
  }

  /** Replaces a reference to a function's attribute with the value that the call has for it, or drops it if none. */
  function resolve(attribute: Attribute, scope: Scope): Attribute[] {
    const { name = '', refAttrName, g: subgraph } = attribute;
    if (refAttrName) {
      const passed = scope.attributes.find((each) => each.name === refAttrName);
      return passed === undefined ? [] : [{ ...passed, name }];
    }
    if (subgraph == null) return [attribute];
    const renamed = <T extends { name?: string | null }>(values: readonly T[] | null | undefined): T[] => {
      count(FIELDS_PER_COPY * (values?.length ?? 0));
      return (values ?? []).map((value) => ({ ...value, name: scope.rename(value.name) }));
    };
    const parts = {
      input: renamed(subgraph.input),
      output: renamed(subgraph.output),
      initializer: renamed(subgraph.initializer),
    };
    return [{ ...attribute, g: { ...subgraph, ...parts, node: expand(subgraph.node, scope) } }];
  }
}
