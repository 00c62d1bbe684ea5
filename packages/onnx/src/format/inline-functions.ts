import type { onnx } from '../../generated/onnx.js';

type Node = onnx.NodeProto.$Properties;
type Attribute = onnx.AttributeProto.$Properties;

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
 * @param count Is told the size of each node that is made, and throws when they are too many.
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

  function expand(nodes: readonly Node[] | null | undefined, scope: Scope): Node[] {
    if (scope.depth > MAX_DEPTH) throw new Error(`its functions call each other more than ${MAX_DEPTH} deep`);
    return (nodes ?? []).flatMap((original) => {
      const { opType, domain, overload, name } = original;
      const input = (original.input ?? []).map(scope.rename);
      const output = (original.output ?? []).map(scope.rename);
      const attribute = (original.attribute ?? []).flatMap((each) => resolve(each, scope));
      count(10 + input.length + output.length + attribute.length);
      const called = byName.get(`${domain}.${opType}.${overload}`);
      if (called === undefined) return [{ ...original, name: scope.rename(name), input, output, attribute }];
      const prefix = `${opType?.slice(0, 100)}_${numCalls++}/`;
      const actual = new Map([
        ...(called.input ?? []).map((formal, index) => [formal, input[index] ?? ''] as const),
        ...(called.output ?? []).map((formal, index) => [formal, output[index] || prefix + formal] as const),
      ]);
      count(actual.size + (called.attributeProto?.length ?? 0));
      return expand(called.node, {
        depth: scope.depth + 1,
        rename: (formal) => (formal ? (actual.get(formal) ?? prefix + formal) : ''),
        attributes: [...attribute, ...(called.attributeProto ?? [])],
      });
    });
  }

  /** An attribute that refers to one that the call leaves out is left out too. */
  function resolve(attribute: Attribute, scope: Scope): Attribute[] {
    const { name = '', refAttrName, g } = attribute;
    if (refAttrName) {
      const given = scope.attributes.find((each) => each.name === refAttrName);
      return given === undefined ? [] : [{ ...given, name }];
    }
    if (g == null) return [attribute];
    const renamed = <T extends { name?: string | null }>(values: readonly T[] | null | undefined): T[] => {
      count(10 * (values?.length ?? 0));
      return (values ?? []).map((value) => ({ ...value, name: scope.rename(value.name) }));
    };
    const parts = { input: renamed(g.input), output: renamed(g.output), initializer: renamed(g.initializer) };
    return [{ ...attribute, g: { ...g, ...parts, node: expand(g.node, scope) } }];
  }
}
