import type { CApi, Pointer } from '../c-api/declarations.ts';
import { toDims } from '../dtypes.ts';
import { ATTRIBUTE, type OpAttribute } from '../native-binding.ts';
import { checked } from '../status.ts';

/** Sets one attribute of an eager op, in the value forms that tfjs-node's kernels use. */
export function setEagerAttribute(api: CApi, op: Pointer, attribute: OpAttribute): void {
  const { name, value } = attribute;
  switch (attribute.type) {
    case ATTRIBUTE.STRING: {
      const bytes = Buffer.from(value as string, 'utf8');
      return api.TFE_OpSetAttrString(op, name, bytes, bytes.length);
    }
    case ATTRIBUTE.INT:
      return isList(value)
        ? api.TFE_OpSetAttrIntList(op, name, toDims(value as ArrayLike<number>), value.length)
        : api.TFE_OpSetAttrInt(op, name, BigInt(Math.trunc(value as number)));
    case ATTRIBUTE.FLOAT:
      return isList(value)
        ? api.TFE_OpSetAttrFloatList(op, name, Float32Array.from(value as ArrayLike<number>), value.length)
        : api.TFE_OpSetAttrFloat(op, name, value as number);
    case ATTRIBUTE.BOOL:
      return isList(value)
        ? api.TFE_OpSetAttrBoolList(op, name, Uint8Array.from(value as ArrayLike<number>, Number), value.length)
        : api.TFE_OpSetAttrBool(op, name, value === true ? 1 : 0);
    case ATTRIBUTE.TYPE:
      return isList(value)
        ? api.TFE_OpSetAttrTypeList(op, name, typeListOf(value as ArrayLike<number>), value.length)
        : api.TFE_OpSetAttrType(op, name, value as number);
    case ATTRIBUTE.SHAPE: {
      const shape = value as readonly number[];
      return checked(api, `attribute ${name}`, (status) =>
        api.TFE_OpSetAttrShape(op, name, toDims(shape), shape.length, status),
      );
    }
    default:
      throw new Error(`attribute ${name} has the unknown kind ${attribute.type}`);
  }
}

const typeLists = new WeakMap<ArrayLike<number>, Int32Array>();

/**
 * Converts each list once, because the queues pass theirs in every step. While views of gradient buckets are open, V8
 * collects its young garbage before it allocates any new array.
 */
function typeListOf(types: ArrayLike<number>): Int32Array {
  const converted = typeLists.get(types) ?? Int32Array.from(types);
  typeLists.set(types, converted);
  return converted;
}

export function isList(value: unknown): value is ArrayLike<unknown> {
  return Array.isArray(value) || ArrayBuffer.isView(value);
}
