import '@tensorflow/tfjs-backend-cpu';
import { failure, naming } from '@circlet/testing/matchers';
import * as tf from '@tensorflow/tfjs-core';
import { beforeAll, describe, expect, it, vi } from 'vitest';
import {
  abe,
  bier,
  bnInception,
  type ForwardContext,
  hdc,
  initialBuffers,
  initialParameters,
  iresnet,
  mgn,
  mobileFaceNet,
  type Network,
  pcb,
  resnet18,
  resnet34,
  resnet50,
  vit,
  withProjection,
} from '../src/index.ts';

beforeAll(async () => {
  tf.env().set('PROD', true); // no advice to install another backend
  await tf.setBackend('cpu');
});

const tiny = { depth: 18, widthMultiplier: 0.0625, embeddingDimension: 5 } as const;

/** Matches the error of options that have exactly these problems. */
const refusal = (...problems: string[]): Error => failure({ code: 'CIRCLET_BACKBONE_OPTIONS', problems });

describe('unknown options', () => {
  const warningsOf = (build: () => unknown) => {
    using warn = vi.spyOn(console, 'warn').mockReturnValue();
    build();
    return warn.mock.calls.map(String);
  };

  it('withProjection warns with the nearest name', () => {
    const options = { trainable: true, trainible: false };
    expect(warningsOf(() => withProjection(iresnet(tiny), options))).toEqual([
      expect.stringMatching(/"trainible".*"trainable"/),
    ]);
  });

  it.each([abe, bier, bnInception, hdc, iresnet, mgn, mobileFaceNet, pcb, resnet18, resnet34, resnet50, vit])(
    '%o warns with the nearest name, and builds its default network',
    (build) => {
      expect(warningsOf(() => build())).toEqual([]);
      const options = { width: 0.5, inputshap: [8, 8, 3] } as never;
      expect(warningsOf(() => expect(build(options).name).toBe(build().name))).toEqual([
        expect.stringMatching(new RegExp(`^${build.name}: .*"width".*"widthMultiplier"`)),
        expect.stringMatching(/"inputshap".*"inputShape"/),
      ]);
    },
  );

  it('warns of a depth in place of the options', () => {
    expect(warningsOf(() => iresnet(100 as never))).toEqual([expect.stringMatching(/100.*depth/)]);
  });
});

describe('options', () => {
  it('names every bad option of IResNet in one error', () => {
    const options = {
      depth: 42,
      inputShape: [8, 112, 3],
      embeddingDimension: 0,
      dropout: 1,
      firstStageStride: 3,
      recompute: [0, 2],
    };
    expect(() => iresnet(options as never)).toThrowError(
      expect.objectContaining({
        code: 'CIRCLET_BACKBONE_OPTIONS',
        problems: [
          naming('depth', 42, 18, 100),
          naming('inputShape', '[8, 112, 3]', 24),
          naming('embeddingDimension', 0),
          naming('dropout', 1),
          naming('recompute', 0, 2),
          naming('firstStageStride', 3),
        ],
      }) as Error,
    );
  });

  it('names every bad option of ResNet50 in one error', () => {
    const options = { lastStride: 3, stemPool: 'same', pooling: 'max', widthMultiplier: 0.3, inputShape: [64, 1.5, 3] };
    expect(() => resnet50(options as never)).toThrowError(
      refusal(
        naming('inputShape', '[64, 1.5, 3]'),
        naming('widthMultiplier', 0.3),
        naming('lastStride', 3),
        naming('stemPool', 'same'),
        naming('pooling', 'max'),
      ),
    );
  });

  it('names every bad option of BN-Inception in one error', () => {
    const options = { pooling: 'max', widthMultiplier: 0.015625, recompute: [4] };
    expect(() => bnInception(options as never)).toThrowError(
      refusal(naming('widthMultiplier', 0.015625), naming('recompute', 4), naming('pooling', 'max')),
    );
  });

  it('names every bad option of HDC and of BIER', () => {
    expect(() => hdc({ embeddingDimension: 100 })).toThrowError(refusal(naming('embeddingDimension', 3, 100)));
    expect(() => bier({ embeddingDimension: 100, diversityWeight: -1 })).toThrowError(
      refusal(naming('embeddingDimension', 16, 100), naming('diversityWeight', -1)),
    );
  });

  it('names every bad option of ABE in one error', () => {
    expect(() => abe({ inputShape: [48, 48, 3], embeddingDimension: 100 })).toThrowError(
      refusal(naming('inputShape', '[48, 48, 3]'), naming('embeddingDimension', 8, 100)),
    );
  });

  it('names every bad option of PCB in one error', () => {
    expect(() => pcb({ inputShape: [256, 128, 3], embeddingDimension: 100, dropout: 1 })).toThrowError(
      refusal(naming('dropout', 1), naming('inputShape', 96, 256), naming('embeddingDimension', 6, 100)),
    );
  });

  it('names every bad option of MGN in one error', () => {
    expect(() => mgn({ inputShape: [256, 8, 3], embeddingDimension: 100 })).toThrowError(
      refusal(naming('inputShape', '[256, 8, 3]'), naming('inputShape', 96, 256), naming('embeddingDimension', 8, 100)),
    );
  });

  it.each([
    ['iresnet', { depth: 18, inputShape: [16, 16, 3] }, { depth: 18, inputShape: [15, 16, 3] }],
    [
      'iresnet',
      { depth: 18, inputShape: [8, 9, 3], firstStageStride: 1 },
      { depth: 18, inputShape: [7, 9, 3], firstStageStride: 1 },
    ],
    ['resnet50', { inputShape: [16, 16, 3] }, { inputShape: [16, 15, 3] }],
    ['resnet50', { inputShape: [32, 40, 1], lastStride: 2 }, { inputShape: [31, 40, 1], lastStride: 2 }],
    ['bnInception', { inputShape: [32, 227, 1] }, { inputShape: [31, 227, 1] }],
  ] as const)('%s builds at its smallest input and refuses less', (family, fits, tooSmall) => {
    const make: (options: object) => Network = { iresnet: iresnet as never, resnet50, bnInception }[family];
    expect(make(fits).inputShape).toEqual(fits.inputShape);
    expect(() => make(tooSmall)).toThrowError(refusal(naming('inputShape', `[${tooSmall.inputShape.join(', ')}]`)));
  });

  it('BN-Inception rejects an input size at which its branches would differ, and names sizes that fit', () => {
    for (const side of [224, 227, 256]) expect(() => bnInception({ inputShape: [side, 32, 3] })).not.toThrow();
    expect(() => bnInception({ inputShape: [112, 240, 3] })).toThrowError(refusal(naming('[112, 240, 3]', 224, 256)));
  });
});

describe('forward', () => {
  it.each([[[16, 16, 3]], [[19, 40, 1]], [[32, 33, 4]]] as const)('runs at %s', (inputShape) => {
    for (const network of [iresnet({ ...tiny, inputShape }), resnet50({ widthMultiplier: 0.0625, inputShape })]) {
      tf.tidy(() => {
        const { embeddings_BD } = network.forward(tf.ones([2, ...inputShape]), contextOf(network));
        expect(embeddings_BD.shape).toEqual([2, network.embeddingDimension]);
        expect(embeddings_BD.dataSync().every(Number.isFinite)).toBe(true);
      });
    }
  });

  it('rejects images of the wrong size, and names both shapes', () => {
    const network = iresnet({ ...tiny, inputShape: [16, 16, 3] });
    tf.tidy(() => {
      const wrongShape = failure('CIRCLET_BACKBONE_INPUT', '[batch, 16, 16, 3]', '[2, 32, 16, 3]');
      expect(() => network.forward(tf.ones([2, 32, 16, 3]), contextOf(network))).toThrowError(wrongShape);
      expect(() => network.forward(tf.ones([0, 16, 16, 3]), contextOf(network))).toThrowError(
        failure('CIRCLET_BACKBONE_INPUT', '[0, 16, 16, 3]'),
      );
    });
  });

  it('names the tensor that its context lacks', () => {
    const network = iresnet({ ...tiny, inputShape: [16, 16, 3], dropout: 0.5 });
    tf.tidy(() => {
      const context = contextOf(network);
      const without = (kind: 'parameters' | 'buffers', name: string) => {
        const rest = Object.fromEntries(Object.entries(context[kind]).filter(([key]) => key !== name));
        return () => network.forward(tf.ones([2, 16, 16, 3]), { ...context, [kind]: rest });
      };
      expect(without('parameters', 'layer3.1.bn2.weight')).toThrowError(
        failure({ code: 'CIRCLET_BACKBONE_TENSOR_MISSING', tensorName: 'layer3.1.bn2.weight' }),
      );
      expect(without('buffers', 'features.running_var')).toThrowError(
        failure({ code: 'CIRCLET_BACKBONE_TENSOR_MISSING', tensorName: 'features.running_var' }),
      );
      expect(() => network.forward(tf.ones([2, 16, 16, 3]), { ...context, training: true })).toThrowError(
        failure({ code: 'CIRCLET_BACKBONE_TENSOR_MISSING', tensorName: 'dropoutSeed' }),
      );
    });
  });

  it('drops features only while training, by the seed', () => {
    const network = iresnet({ ...tiny, inputShape: [16, 16, 3], dropout: 0.5 });
    tf.tidy(() => {
      const context = contextOf(network);
      const images = tf.randomUniform<tf.Rank.R4>([4, 16, 16, 3], -1, 1, 'float32', 1);
      const embed = (seed: number, training = true) => {
        const dropoutSeed = tf.tensor1d([7, seed], 'int32');
        return [...network.forward(images, { ...context, training, dropoutSeed }).embeddings_BD.dataSync()];
      };
      expect(embed(1)).toEqual(embed(1));
      expect(embed(1)).not.toEqual(embed(2));
      expect(embed(1, false)).toEqual(embed(2, false));
    });
  });

  it('with frozen batch norms trains on the running statistics, and records none', () => {
    const network = iresnet({ ...tiny, inputShape: [16, 16, 3] });
    tf.tidy(() => {
      const buffers = Object.fromEntries(
        network.buffers.map(({ name, shape }, index) => [name, tf.randomUniform([...shape], 0.5, 2, 'float32', index)]),
      );
      const context = { ...contextOf(network), buffers };
      const images = tf.randomUniform<tf.Rank.R4>([2, 16, 16, 3], -1, 1, 'float32', 1);
      const embed = (how: Partial<ForwardContext>) => [
        ...network.forward(images, { ...context, ...how }).embeddings_BD.dataSync(),
      ];
      const recordStatistics = vi.fn();
      const evaluated = embed({}).map((value) => expect.closeTo(value, 4) as number);
      expect(embed({ training: true, batchNorm: 'frozen', recordStatistics })).toEqual(evaluated);
      expect(recordStatistics).not.toHaveBeenCalled();
      expect(embed({ training: true })).not.toEqual(evaluated);
    });
  });
});

function contextOf(network: Network): ForwardContext {
  const tensors = (specs: readonly { name: string; shape: readonly number[] }[], values: Map<string, Float32Array>) =>
    Object.fromEntries(specs.map(({ name, shape }) => [name, tf.tensor(values.get(name) ?? [], [...shape])]));
  return {
    parameters: tensors(network.parameters, initialParameters(network, 1)),
    buffers: tensors(network.buffers, initialBuffers(network)),
    training: false,
    batchNorm: 'per-shard',
  };
}
