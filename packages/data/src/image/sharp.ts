import { createRequire } from 'node:module';
import type sharp from 'sharp';

type SharpModule = typeof sharp;

/** A process can wrap the loading of sharp, to configure it or to end if it cannot be loaded. */
type SharpLoader = (load: () => SharpModule) => SharpModule;

let loader: SharpLoader = (load) => load();
let loaded: SharpModule | undefined;

/**
 * Loads the image library sharp when it is first needed. Loading it and libvips costs more than all the rest of a
 * decoder process's start-up, and raw pixels, Netpbm files and small PNG files are read without it.
 */
export function loadSharp(): SharpModule {
  loaded ??= loader(() => {
    // Where Node runs with the condition `import`, as under Vitest, `require` returns sharp's ES module.
    const exported = createRequire(import.meta.url)('sharp') as SharpModule | { readonly default: SharpModule };
    return typeof exported === 'function' ? exported : exported.default;
  });
  return loaded;
}

/** Call this before the first `loadSharp`. */
export function setSharpLoader(wrap: SharpLoader): void {
  loader = wrap;
}
