import { readable } from '@circlet/common/readable';
import { OnnxUnsupportedError } from './errors.ts';
import { nodesFor, type OnnxNode, subgraphsOf } from './graph.ts';
import { OPS } from './ops/index.ts';
import { withoutSequences } from './ops/sequences.ts';

/** The error lists at most this many kinds of unsupported ops, because a damaged file could have any number. */
const MAX_LISTED = 50;

/**
 * Checks that the interpreter has every op of these nodes, in the form in which they use it.
 *
 * @throws OnnxUnsupportedError with all that it lacks, and the first node of each kind.
 */
export function assertSupported(nodes: readonly OnnxNode[], opset: number): void {
  const kinds = new Map<string, OnnxNode[]>();
  const check = (node: OnnxNode): void => {
    const kind = unsupportedKind(node, opset);
    if (kind !== undefined && !kinds.has(kind)) kinds.set(kind, []);
    if (kind !== undefined) kinds.get(kind)?.push(node);
    for (const graph of subgraphsOf(node)) nodesFor(withoutSequences(graph.nodes), graph.outputs).forEach(check);
  };
  nodes.forEach(check);
  if (kinds.size === 0) return;
  const listed = [...kinds].slice(0, MAX_LISTED).map(([kind, [first, ...others]]) => {
    const name = readable(first?.name || (first?.outputs[0] ?? ''), 100);
    return `${readable(kind, 100)} (node ${name}${others.length > 0 ? ` and ${others.length} more` : ''})`;
  });
  throw new OnnxUnsupportedError(kinds.size > MAX_LISTED ? [...listed, `${kinds.size - MAX_LISTED} others`] : listed);
}

function unsupportedKind(node: OnnxNode, opset: number): string | undefined {
  if (node.opType === 'If' || 'op' in node) return undefined;
  if (!Object.hasOwn(OPS, node.opType)) return node.opType;
  try {
    const form = OPS[node.opType]?.refuses?.(node, opset);
    return form === undefined ? undefined : `${node.opType} with ${form}`;
  } catch {
    return `${node.opType} with an attribute of the wrong type`;
  }
}
