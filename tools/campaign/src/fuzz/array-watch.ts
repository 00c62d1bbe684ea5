/** Tracks the size in bytes of the largest array that was allocated since the last reading. */
export interface ArrayWatch {
  takeLargest(): number;
}

const ARRAYS = [
  'ArrayBuffer', 'Uint8Array', 'Int8Array', 'Uint8ClampedArray', 'Uint16Array', 'Int16Array', 'Uint32Array', 'Int32Array',
  'Float32Array', 'Float64Array', 'BigInt64Array', 'BigUint64Array',
] as const; // prettier-ignore

/**
 * Patches this process's array constructors to record the requested lengths. This reveals a parser that trusts a length
 * field, even if the memory is never touched.
 */
export function watchArrays(): ArrayWatch {
  let largest = 0;
  const note = (bytes: number): void => void (bytes > largest && (largest = bytes));
  for (const name of ARRAYS) {
    const original = globalThis[name] as unknown as (new (...args: unknown[]) => object) & {
      BYTES_PER_ELEMENT?: number;
    };
    const bytesPerElement = original.BYTES_PER_ELEMENT ?? 1;
    const watched: typeof original = new Proxy(original, {
      construct(target, args: unknown[], newTarget: typeof original): object {
        if (typeof args[0] === 'number') note(args[0] * bytesPerElement);
        return Reflect.construct(target, args, newTarget === watched ? target : newTarget) as object;
      },
    });
    Object.defineProperty(globalThis, name, { value: watched, writable: true, configurable: true });
  }
  for (const name of ['alloc', 'allocUnsafe', 'allocUnsafeSlow'] as const) {
    const original = Buffer[name].bind(Buffer) as (bytes: number, ...rest: unknown[]) => Buffer<ArrayBuffer>;
    Object.assign(Buffer, {
      [name](bytes: number, ...rest: unknown[]) {
        note(bytes);
        return original(bytes, ...rest);
      },
    });
  }
  return {
    takeLargest() {
      const taken = largest;
      largest = 0;
      return taken;
    },
  };
}
