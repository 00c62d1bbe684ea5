import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { iresnet, resnet50 } from '@circlet/backbone';
import { decodeTensor, onnx } from '@circlet/onnx/format';
import { failure, naming } from '@circlet/testing/matchers';
import { bitsOf, plausibleTensors } from '@circlet/testing/network-values';
import { afterAll, expect, it } from 'vitest';
import { exportNetwork, matchWeights, readWeights } from '../src/index.ts';

const folder = mkdtempSync(join(tmpdir(), 'circlet-onnx-'));
afterAll(() => rmSync(folder, { recursive: true }));

const options = { format: 'onnx', version: '0.1.0', metadata: {}, fold: false } as const;

it.each([
  ['insightface', iresnet({ depth: 18, widthMultiplier: 0.125, embeddingDimension: 16, inputShape: [32, 16, 3] })],
  ['torchvision', resnet50({ widthMultiplier: 0.125, inputShape: [32, 16, 3] })],
] as const)('weights of ONNX with names as %s gives them come out as they went in', async (names, network) => {
  const tensors = plausibleTensors(network);
  const path = join(folder, `${names}.onnx`);
  await exportNetwork(path, network, tensors, options);
  const file = await readWeights(path);
  expect(file.format).toBe('ONNX');
  const matched = await matchWeights(file, network);
  expect([matched.names, matched.initial]).toEqual([names, []]);
  expect(bitsOf(matched.tensors)).toEqual(bitsOf(tensors));
});

it('reads every numeric dtype from the field that holds it', () => {
  const raw = (dataType: number, bytes: ArrayBufferLike) => ({ dims: [2], dataType, rawData: new Uint8Array(bytes) });
  const kinds: onnx.TensorProto.$Properties[] = [
    raw(1, Float32Array.of(1.5, -2).buffer),
    raw(11, Float64Array.of(1.5, -2).buffer),
    raw(10, Uint16Array.of(0x3e00, 0xc000).buffer),
    raw(16, Uint16Array.of(0x3fc0, 0xc000).buffer),
    { dims: [2], dataType: 1, floatData: [1.5, -2] },
    { dims: [2], dataType: 11, doubleData: [1.5, -2] },
    { dims: [2], dataType: 10, int32Data: [0x3e00, 0xc000] },
    { dims: [2], dataType: 16, int32Data: [0x3fc0, 0xc000] },
  ];
  for (const kind of kinds) {
    const decoded = decodeTensor(onnx.TensorProto.decode(onnx.TensorProto.encode(kind).finish()));
    expect([...decoded.values], JSON.stringify(kind)).toEqual([1.5, -2]);
  }
  const whole = decodeTensor({ dims: [2], dataType: 7, int64Data: [3, -4] });
  expect([...whole.values]).toEqual([3, -4]);
});

/** Where PyTorch puts the values of a tensor, unless it is told otherwise. */
function beside(place: Readonly<Record<string, string>>): onnx.TensorProto.$Properties {
  return { dataLocation: 1, externalData: Object.entries(place).map(([key, value]) => ({ key, value })) };
}

it('reads external data, as PyTorch exports it', async () => {
  const initializer = [
    { name: 'x', dims: [2], dataType: 1, ...beside({ location: 'two.onnx.data', offset: '4', length: '8' }) },
    { name: 'y', dims: [3], dataType: 1, ...beside({ location: 'two.onnx.data' }) },
  ];
  const path = join(folder, 'two.onnx');
  writeFileSync(path, onnx.ModelProto.encode({ irVersion: 10, graph: { initializer } }).finish());
  writeFileSync(`${path}.data`, Buffer.from(Float32Array.of(1.5, -2, 7).buffer));
  const { tensors } = await readWeights(path);
  expect([...tensors].map(([name, { values }]) => [name, ...values])).toEqual([
    ['x', -2, 7],
    ['y', 1.5, -2, 7],
  ]);
});

it('a file that is cut off says so', async () => {
  const initializer = [{ name: 'x', dims: [2], dataType: 1, floatData: [1, 2] }];
  const whole = onnx.ModelProto.encode({ irVersion: 10, graph: { initializer } }).finish();
  const path = join(folder, 'half.onnx');
  writeFileSync(path, whole.subarray(0, -4));
  await expect(readWeights(path)).rejects.toThrow(failure({ code: 'CIRCLET_WEIGHTS_FORMAT', path }, 'ONNX'));
});

it.each([
  ['more values than there are', { name: 'x', dims: [2 ** 40], dataType: 1, floatData: [1] }, naming(2 ** 40)],
  [
    'other bytes than its shape has',
    { name: 'x', dims: [3], dataType: 1, rawData: new Uint8Array(8) },
    naming('[3]', 8),
  ],
  [
    'values in another folder',
    { name: 'x', dims: [1], dataType: 1, ...beside({ location: `../${basename(folder)}/value.data` }) },
    naming('../', 'value.data'),
  ],
  [
    'values that stayed elsewhere',
    { name: 'x', dims: [1], dataType: 1, ...beside({ location: 'none.data' }) },
    naming('none.data'),
  ],
  [
    'values behind the end of their file',
    { name: 'x', dims: [1], dataType: 1, ...beside({ location: 'short.data', offset: '8', length: '4' }) },
    naming('short.data', 8),
  ],
  [
    'more values in their file than it has',
    { name: 'x', dims: [0], dataType: 1, ...beside({ location: 'short.data' }) },
    naming('short.data', 8, '[0]'),
  ],
  ['texts', { name: 'x', dims: [1], dataType: 8 }, naming('x', 8)],
])('a tensor of %s is refused', async (_, tensor, message) => {
  const path = join(folder, 'bad.onnx');
  writeFileSync(join(folder, 'short.data'), Buffer.alloc(8));
  // This file would fit, so only the path to it can be refused.
  writeFileSync(join(folder, 'value.data'), Buffer.alloc(4));
  writeFileSync(path, onnx.ModelProto.encode({ irVersion: 7, graph: { initializer: [tensor] } }).finish());
  const error = await readWeights(path).catch((thrown: unknown) => thrown as Error & { code: string });
  expect(error).toMatchObject({ code: 'CIRCLET_WEIGHTS_FORMAT' });
  expect((error as Error).message).toEqual(message);
});
