// Each realm has its own copies of the built-in classes. Jest runs a test in a new realm, where `instanceof` and
// `isDeepStrictEqual` therefore fail for the arrays, errors and objects that Node makes. These functions compare names.

/** This is `instanceof` for a built-in class, such as Float32Array, URL or Error. */
export function isInstance<Instance>(
  value: unknown,
  builtIn: { readonly prototype: Instance; readonly name: string },
): value is Instance {
  return isObject(value) && (classOf(value) === builtIn.name || isInstance(Object.getPrototypeOf(value), builtIn));
}

/** Returns whether a value is an object of no class but Object. */
export function isPlainObject(value: unknown): value is Record<string, unknown> {
  return isObject(value) && classOf(value) === 'Object';
}

/** This is `isDeepStrictEqual` for primitives, arrays, typed arrays and plain objects. */
export function isDeepEqual(a: unknown, b: unknown): boolean {
  if (Object.is(a, b)) return true;
  if (!isObject(a) || !isObject(b) || classOf(a) !== classOf(b)) return false;
  if (!isPlainObject(a) && !Array.isArray(a) && !ArrayBuffer.isView(a)) return false;
  const entries = Object.entries(a);
  return (
    entries.length === Object.keys(b).length &&
    entries.every(([key, value]) => Object.hasOwn(b, key) && isDeepEqual(value, b[key]))
  );
}

function isObject(value: unknown): value is Record<string, unknown> {
  return typeof value === 'object' && value !== null;
}

function classOf(value: object): string | undefined {
  return (Object.getPrototypeOf(value) as object | null)?.constructor?.name;
}
