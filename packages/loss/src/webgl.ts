import { backend, env } from '@tensorflow/tfjs-core';

/** React Native and others register the WebGL backend under names of their own, so it is known by its context. */
export function isWebGl(): boolean {
  return 'gpgpu' in backend();
}

/** Returns whether WebGL stores each result in 16 bits, as on devices that cannot render float32. */
export function hasHalfTextures(): boolean {
  return isWebGl() && !env().getBool('WEBGL_RENDER_FLOAT32_ENABLED');
}

let hasWarned = false;

/** Warns once in a program, because the cause is the same for all its losses. */
export function warnOfHalfTextures(loss: string): void {
  if (hasWarned || !hasHalfTextures()) return;
  hasWarned = true;
  console.warn(
    `${loss}: WebGL stores results in 16-bit textures here, so losses, gradients and metrics can be wrong or NaN. Values keep ` +
      'three digits, sums overflow at 65504, and labels above 2048 merge. Use the wasm backend, or unset ' +
      'WEBGL_FORCE_F16_TEXTURES if you have set it. This is reported only once.',
  );
}
