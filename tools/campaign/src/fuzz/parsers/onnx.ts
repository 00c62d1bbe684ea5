import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { initialBuffers, initialParameters, iresnet } from '@circlet/backbone';
import { exportNetwork, matchWeights } from '@circlet/weights';
import { mutateBytes } from '../byte-mutations.ts';
import type { FuzzedParser } from '../fuzzed-parser.ts';
import { type Field, mutateFields, readFields, writeFields } from '../wire-format.ts';
import { fuzzedWeights } from './weights-file.ts';

/** The network is one channel wide, so that most of the file is structure and not weights. */
const network = iresnet({ depth: 18, widthMultiplier: 1 / 64, inputShape: [16, 16, 1], embeddingDimension: 2 });

export const onnxParser: FuzzedParser = fuzzedWeights({
  name: 'onnx',
  reads: 'weights in an ONNX file, told by their names or by its graph',
  sources: [
    'onnx/read-onnx.js',
    '/packages/runtime/onnx/dist/format/tensor-proto.js',
    '/packages/runtime/onnx/dist/format/decode-model.js',
    'onnx/same-ops.js',
    'onnx/match-graph.js',
  ],
  firstBytes: /not in a known weights format/,
  async open(place) {
    const values = new Map([...initialParameters(network, 1), ...initialBuffers(network)]);
    const specs = [...network.parameters, ...network.buffers];
    const tensors = new Map(
      specs.map(({ name, shape }) => [name, { shape, values: values.get(name) as Float32Array }]),
    );
    const samples: Field[][] = [];
    for (const fold of [false, true]) {
      const path = join(place, 'sample.onnx');
      await exportNetwork(path, network, tensors, { format: 'onnx', fold, version: '0', metadata: {} });
      samples.push(readFields(readFileSync(path)) ?? []);
    }
    return (random) => {
      let fields: readonly Field[] = random.pick(samples);
      if (random.isTrue(0.1)) return mutateBytes(writeFields(fields), random);
      for (let left = 1 + random.below(3); left > 0; left -= 1) fields = mutateFields(fields, random);
      return writeFields(fields);
    };
  },
  async use(file) {
    await matchWeights(file, network);
  },
});
