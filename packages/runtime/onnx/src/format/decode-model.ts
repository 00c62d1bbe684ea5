import type { OnnxAttribute, OnnxGraph, OnnxNode, OnnxTensor } from '../graph.ts';
import { readable } from '@circlet/common';
import protobuf from 'protobufjs/minimal.js';
import { onnx } from '../../generated/onnx.js';
import { MAX_ONNX_FIELDS } from '../limits.ts';
import { inlineFunctions } from './inline-functions.ts';
import type { ModelProto } from './model-proto.ts';
import { declaredParameters } from './state-dict-keys.ts';
import { typedTensor } from './tensor-proto.ts';

const { AttributeType } = onnx.AttributeProto;

/** These values of TensorProto.DataType are uint8, int32 and int64, in which graphs take pixels. */
const INTEGER_TYPES: readonly unknown[] = [2, 6, 7];

/** The keys are protobufjs's methods that read packed lists. This many bytes of a list count as one decoded field. */
const BYTES_PER_FIELD = { int64s: 1, int32s: 16, floats: 64, doubles: 128 };

/** Decodes an untrusted file's messages within a limit on their memory. @throws Error that says what is wrong */
export function decodeModel(bytes: Uint8Array): ModelProto {
  const reader = protobuf.Reader.create(bytes);
  let numFields = 0;
  const count = (fields: number): void => {
    numFields += fields;
    if (numFields > MAX_ONNX_FIELDS) throw new Error(`it has more than ${MAX_ONNX_FIELDS} protobuf fields`);
  };
  const methods = reader as unknown as Record<string, (list?: unknown) => unknown>;
  /** Patches a method of the reader to count its fields first. `peekFields` may read ahead, which is then undone. */
  const countBefore = (name: string, peekFields: () => number): void => {
    const read = methods[name]?.bind(reader);
    methods[name] = (list) => {
      const { pos } = reader;
      count(peekFields());
      reader.pos = pos;
      return read?.(list);
    };
  };
  // Every field begins with a tag, and a packed list continues with its length in bytes.
  countBefore('tag', () => 1);
  for (const [name, bytesPerField] of Object.entries(BYTES_PER_FIELD)) {
    countBefore(name, () => reader.uint32() / bytesPerField);
  }
  const model = onnx.ModelProto.decode(reader);
  if (model.graph == null) throw new Error('it has no graph');
  inlineFunctions(model, count);
  return model as ModelProto;
}

/** Decodes an ONNX file without external data into the interpreter's graph. @throws Error that says what is wrong */
export function decodeOnnxGraph(bytes: Uint8Array): OnnxGraph {
  return graphOf(decodeModel(bytes));
}

/** Decodes a TensorProto, such as a `.pb` file of ONNX's test data. @throws Error that says what is wrong */
export function decodeOnnxTensor(bytes: Uint8Array): OnnxTensor {
  return typedTensor(onnx.TensorProto.decode(bytes));
}

/** @param weightless The initializers that get only a shape. Their values come from elsewhere. */
export function graphOf(model: ModelProto, weightless: ReadonlySet<string> = new Set()): OnnxGraph {
  const opset = Number(model.opsetImport?.find(({ domain }) => isDefaultDomain(domain))?.version ?? 1);
  return { ...convertGraph(model.graph), parameters: declaredParameters(model.graph) };

  function convertGraph({ node, initializer, input, output }: onnx.GraphProto.$Properties): OnnxGraph {
    const initializers = new Map(
      (initializer ?? []).map((tensor) => [tensor.name ?? '', typedTensor(tensor, !weightless.has(tensor.name ?? ''))]),
    );
    const inputs = (input ?? []).map(({ name, type }) => ({
      name: name ?? '',
      ...(INTEGER_TYPES.includes(type?.tensorType?.elemType) && { isInteger: true }),
      shape: (type?.tensorType?.shape?.dim ?? []).map(({ dimValue }) =>
        Number(dimValue) > 0 ? Number(dimValue) : null,
      ),
    }));
    return {
      opset,
      nodes: (node ?? []).map(convertNode),
      initializers,
      inputs: inputs.filter(({ name }) => !initializers.has(name)),
      outputs: (output ?? []).map(({ name }) => name ?? ''),
    };
  }

  function convertNode({ opType, domain, name, input, output, attribute }: onnx.NodeProto.$Properties): OnnxNode {
    return {
      opType: `${isDefaultDomain(domain) ? '' : `${domain}.`}${opType}`,
      name: name ?? '',
      inputs: input ?? [],
      outputs: output ?? [],
      attributes: Object.fromEntries((attribute ?? []).map((each) => [each.name ?? '', convertAttribute(each)])),
    };
  }

  /** ONNX names an attribute's fields by their types: float, integer, string, tensor and graph. */
  function convertAttribute({ name, type, f, i, s, t, g, ...lists }: onnx.AttributeProto.$Properties): OnnxAttribute {
    if (t != null) return typedTensor(t);
    if (g != null) return convertGraph(g);
    if (type === AttributeType.FLOAT) return f ?? 0;
    if (type === AttributeType.INT) return Number(i ?? 0);
    if (type === AttributeType.STRING) return textOf(s);
    if (type === AttributeType.FLOATS) return lists.floats ?? [];
    if (type === AttributeType.INTS) return Array.from(lists.ints ?? [], Number);
    if (type === AttributeType.STRINGS) return (lists.strings ?? []).map(textOf);
    throw new Error(`the attribute ${readable(name ?? '', 100)} has the unsupported type ${type}`);
  }
}

function isDefaultDomain(domain: string | null | undefined): boolean {
  return !domain || domain === 'ai.onnx';
}

function textOf(bytes: Uint8Array | null | undefined): string {
  return Buffer.from(bytes ?? []).toString();
}
