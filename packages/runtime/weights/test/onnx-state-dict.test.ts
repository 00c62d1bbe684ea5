import '@tensorflow/tfjs';
import { numElements } from '@circlet/common';
import { floatTensor, graphOf, type onnx } from '@circlet/onnx/format';
import { plausibleTensors } from '@circlet/testing/network-values';
import { expect, it } from 'vitest';
import { stateDictProblem, toStateDict } from '../src/onnx/backbone-weights.ts';
import { type OnnxBackbone, onnxBackbone, packBackbone } from '../src/onnx/stored-backbone.ts';

const inputShape = [1, 1, 3] as const;
const NORM = ['weight', 'bias', 'running_mean', 'running_var'];
const SHAPES: Record<string, number[]> = {
  'conv.weight': [4, 3, 1, 1],
  'conv.bias': [4],
  ...Object.fromEntries(NORM.map((part) => [`neck.${part}`, [4]])),
  'onnx.embedding.weight': [4, 4],
  freqs: [4],
  scale: [],
};

/** Imitates an export by `torch.export` of a model whose batch norm `bn` is not in the graph. */
function imported(convOutput: string, embeddingDimension?: number): OnnxBackbone {
  const node = (opType: string, input: string[], output: string): onnx.NodeProto.$Properties => {
    return { opType, input, output: [output] };
  };
  const signature = [...Object.keys(SHAPES), ...NORM.map((part) => `bn.${part}`)].map((name) => {
    const target = `target='${name.replace('onnx.', '')}'`;
    return name.includes('running') ? `b: BUFFER ${target} persistent=True` : `p: PARAMETER ${target}`;
  });
  const dim = [{ dimParam: 'N' }, { dimValue: 3 }, { dimValue: 1 }, { dimValue: 1 }];
  const proto = {
    opsetImport: [{ version: 18 }],
    graph: {
      node: [
        node('Conv', ['x', 'conv.weight', 'conv.bias'], convOutput),
        node('Flatten', [convOutput], 'view'),
        node('BatchNormalization', ['view', ...NORM.map((part) => `neck.${part}`)], 'getitem_3'),
        node('Gemm', ['getitem_3', 'onnx.embedding.weight'], 'linear'),
        node('Mul', ['linear', 'freqs'], 'mul'),
        node('Mul', ['mul', 'scale'], 'y'),
      ],
      initializer: Object.entries(SHAPES).map(([name, shape]) =>
        floatTensor(name, shape, new Float32Array(numElements(shape)).fill(1)),
      ),
      input: [{ name: 'x', type: { tensorType: { shape: { dim } } } }],
      output: [{ name: 'y' }],
      metadataProps: [{ key: 'pkg.torch.export.ExportedProgram.graph_signature', value: signature.join('\n') }],
    },
  };
  const file = { path: '', dataFiles: new Set<string>(), metadata: {}, hasProjection: false };
  const { graph, output } = packBackbone({ ...file, proto, graph: graphOf(proto) }, { inputShape });
  return onnxBackbone(graph, { inputShape, output, embeddingDimension });
}

it('tells a batch norm that was folded into a layer with a bias from one that is never called', () => {
  expect(stateDictProblem(imported('getitem'))).toMatch(/folded/);
  expect(stateDictProblem(imported('conv2d'))).toBeNull();
});

it('trains a declared parameter that looks like a literal or a buffer', () => {
  const trained = imported('conv2d').parameters.flatMap(({ name, trainable }) => (trainable ? [name] : []));
  expect(trained).toEqual(expect.arrayContaining(['freqs', 'scale']));
});

it("keeps the model's own layer `embedding` beside an added one", () => {
  const network = imported('conv2d', 2);
  const { tensors, added } = toStateDict(network, plausibleTensors(network));
  expect(tensors.get('embedding.weight')?.shape).toEqual([4, 4]);
  expect(added).toEqual(['circlet.embedding.weight', 'embedding.bias']);
});
