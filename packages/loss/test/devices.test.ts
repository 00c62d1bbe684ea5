// These stand-ins behave as WebGL does in browser.long.test.ts.
import * as tf from '@tensorflow/tfjs';
import { expect, it, onTestFinished, vi } from 'vitest';
import { arcFaceLoss, circleLoss, classHead, layersAccuracy, layersLoss, recallAt1 } from '../src/index.ts';
import { maskOffset } from '../src/log-sum-exp.ts';
import { recordWarnings, useDevice } from './support/warnings.ts';

const warnings = recordWarnings();
const LABELS = [0, 0, 1, 1];
const perfect = () => tf.tensor2d([1, 0, 1, 0.1, 0, 1, 0.1, 1], [4, 2]);
const targets = () => tf.tensor2d(LABELS, [4, 1]);

it('the losses say once that 16-bit textures make them approximate, and mask within their range', async () => {
  await useDevice();
  const device = Object.assign(tf.backend(), { gpgpu: {} });
  onTestFinished(() => void Reflect.deleteProperty(device, 'gpgpu'));
  tf.env().set('WEBGL_RENDER_FLOAT32_ENABLED', true);
  circleLoss()(perfect(), LABELS);
  expect([warnings, maskOffset()]).toEqual([[], 1e30]);

  tf.env().set('WEBGL_RENDER_FLOAT32_ENABLED', false);
  circleLoss()(perfect(), LABELS);
  classHead(arcFaceLoss())(perfect(), tf.eye(2), LABELS);
  expect(warnings).toEqual([expect.stringContaining('16-bit')]);
  expect(2 * maskOffset()).toBeLessThan(65_504);
});

it.each([
  ['recallAt1', () => recallAt1(perfect(), LABELS), () => recallAt1(tf.zeros([4, 2]), LABELS)],
  [
    'layersAccuracy',
    () => layersAccuracy(circleLoss())(targets(), perfect()),
    () =>
      layersAccuracy(circleLoss())(targets(), tf.zeros([4, 2]))
        .max()
        .arraySync(),
  ],
  [
    'layersLoss',
    () => layersLoss(circleLoss())(targets(), perfect()),
    () => layersLoss(circleLoss())(tf.zeros([4, 1]), perfect()).arraySync(),
  ],
])("%s tells a lost device's zeros from real ones", (_name, measure, measureZeros) => {
  expect(measureZeros()).toBe(0);
  const backend = tf.backend();
  const read = backend.readSync.bind(backend);
  vi.spyOn(backend, 'readSync').mockImplementation((id) => new Float32Array(read(id).length));
  expect(measure).toThrow('has lost its device');
});

it('layersAccuracy notices a lost device when its labels are still on the host', () => {
  const [backend, onHost] = [tf.backend(), targets()];
  const read = backend.readSync.bind(backend);
  vi.spyOn(backend, 'readSync').mockImplementation((id) =>
    id === onHost.dataId ? read(id) : new Float32Array(read(id).length),
  );
  expect(() => layersAccuracy(circleLoss())(onHost, perfect())).toThrow('outputs could not be read');
});

it('layersAccuracy reads only its labels on WebGPU, where a synchronous read warns or throws', async () => {
  await useDevice('webgpu');
  const onHost = targets();
  const read = vi.spyOn(tf.backend(), 'readSync');
  const hits = layersAccuracy(circleLoss())(onHost, perfect());
  expect(read.mock.calls).toEqual([[onHost.dataId]]);
  expect(await hits.array()).toEqual([1, 1, 1, 1]);
});

it('labels that are all 0 are no lost device on an older WebGPU, which reads only from the host synchronously', async () => {
  await useDevice('webgpu');
  const [backend, onHost] = [tf.backend(), tf.zeros([4, 1])];
  const read = backend.readSync.bind(backend);
  vi.spyOn(backend, 'readSync').mockImplementation((id) => {
    if (id === onHost.dataId) return read(id);
    throw new Error('WebGPU readSync is only available for CPU-resident tensors.');
  });
  expect(layersAccuracy(circleLoss())(onHost, perfect()).shape).toEqual([4]);
});

it('recallAt1 is NaN, and not a low score, if an embedding has overflowed', () => {
  expect(recallAt1(tf.tensor2d([1, 0, 1, 0.1, 0, Infinity, 0.1, 1], [4, 2]), LABELS)).toBeNaN();
});
