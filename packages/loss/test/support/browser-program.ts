// browser.long.test.ts bundles these functions, and calls them in Chromium.
import * as tf from '@tensorflow/tfjs';
import { setWasmPaths } from '@tensorflow/tfjs-backend-wasm';
import { circleLoss, classHead, layersAccuracy, recallAt1, softmaxLoss } from '../../src/index.ts';
import { runEagerly } from '../golden/case.ts';
import { GOLDEN_CASES } from '../golden/cases.ts';
import { NOT_FINITE_CASES } from '../golden/not-finite-cases.ts';

async function use(backend: string, flags = {}) {
  setWasmPaths('/');
  // WebGL would otherwise leave these small tensors to the cpu backend.
  for (const [name, value] of Object.entries({ WEBGL_CPU_FORWARD: false, ...flags })) tf.env().set(name, value);
  if (!(await tf.setBackend(backend))) throw new Error(`Chromium lacks ${backend}`);
}

/** Returns the outputs of each case by its name, as text because JSON has no NaN. */
export async function golden(backend: string, flags = {}, pattern = '') {
  await use(backend, flags);
  const outputs: [string, unknown][] = [];
  for (const each of [...GOLDEN_CASES, ...NOT_FINITE_CASES].filter(({ name }) => name.match(pattern))) {
    const entries = Object.entries(await runEagerly(each)).map(([name, values]) => [name, values.map(String)] as const);
    outputs.push([each.name, Object.fromEntries(entries)]);
  }
  return Object.fromEntries(outputs);
}

/** Returns the gradient of a softmax over three classes, whose logits lie so far below 0 that exp(0 − largest) overflows. */
export async function oddClasses() {
  const gradientOn = async (backend: string) => {
    await use(backend);
    const weights = tf.tensor2d([-100, 1, -101, 2, -102, 3], [3, 2]);
    const loss = (x: tf.Tensor) => classHead(softmaxLoss())(x, weights, [0, 1]).loss;
    return [
      ...(await tf
        .grad(loss)(tf.tensor2d([1, 0, 1, 1], [2, 2]))
        .data()),
    ];
  };
  return { cpu: await gradientOn('cpu'), webgl: await gradientOn('webgl') };
}

/** Returns the metrics of perfect embeddings, before and after WebGL has lost its context. */
export async function metricsAroundLoss() {
  await use('webgl');
  const labels = [0, 0, 1, 1];
  const onDevice = (values: number[], shape: number[]) => tf.tensor(values, shape).mul(1);
  const metrics = [
    (x: tf.Tensor) => recallAt1(x, labels),
    (x: tf.Tensor) =>
      layersAccuracy(circleLoss())(tf.tensor2d(labels, [4, 1]), x)
        .mean()
        .arraySync(),
  ];
  const inputs = () => metrics.map(() => onDevice([1, 0, 1, 0.1, 0, 1, 0.1, 1], [4, 2]));
  const measure = (xs: tf.Tensor[]) =>
    metrics.map((metric, index) => {
      try {
        return metric(xs[index]!);
      } catch (error) {
        return (error as Error).message;
      }
    });
  const [before, collapsed] = [measure(inputs()), measure(inputs().map((x) => x.mul(0)))];
  const unread = inputs();
  const { gl } = (tf.backend() as unknown as { gpgpu: { gl: { getExtension(name: string): { loseContext(): void } } } })
    .gpgpu;
  gl.getExtension('WEBGL_lose_context').loseContext();
  return { before, collapsed, after: measure(unread) };
}
