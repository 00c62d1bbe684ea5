/** Replaces properties of an object or a module until it is disposed. Unlike a spy, it keeps no record of the many calls. */
export function overriding(target: object, replacements: object): Disposable {
  const originals = Object.keys(replacements).map(
    (key) => [key, Object.getOwnPropertyDescriptor(target, key)] as const,
  );
  Object.defineProperties(target, Object.getOwnPropertyDescriptors(replacements));
  return {
    [Symbol.dispose]() {
      for (const [key, original] of originals) {
        if (original === undefined) Reflect.deleteProperty(target, key);
        else Object.defineProperty(target, key, original);
      }
    },
  };
}
