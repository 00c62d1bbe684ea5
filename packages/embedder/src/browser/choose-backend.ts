import '@tensorflow/tfjs-backend-cpu';
import '@tensorflow/tfjs-backend-webgl';
import { env, setBackend } from '@tensorflow/tfjs-core';

/** Selects tfjs's WebGL backend, or its CPU backend if that fails. Returns a description for the page. */
export async function chooseBackend(): Promise<string> {
  env().set('PROD', true); // This silences tfjs's advice in the console.
  const isWebgl = await setBackend('webgl').catch(() => false);
  if (!isWebgl) {
    await setBackend('cpu');
    return 'the CPU, slowly: this browser has no WebGL';
  }
  const isFloat32 = env().getBool('WEBGL_RENDER_FLOAT32_ENABLED');
  return isFloat32 ? 'the graphics card (WebGL)' : 'the graphics card (WebGL), in half precision: less exact';
}
