import { fromLayersModel } from '@circlet/backbone';
import { circleLoss, layersLoss, layersTargets } from '@circlet/loss';
import { parseRecipe } from '@circlet/recipe';
import { locateRuntime, startRuntime, tensorflowEngine } from '@circlet/tensorflow';
import { createTrainer } from '@circlet/training';
import * as tf from '@tensorflow/tfjs';
import { type Pair, row, summarise, type Summary } from '../report.ts';
import { noise, WARM_UP_STEPS } from '../step/training-step.ts';

export interface LayersOptions {
  readonly batch: number;
  readonly side: number;
  readonly steps: number;
  readonly turns: number;
  readonly threads: number;
}

const [DIMENSION, IMAGES_PER_CLASS, LEARNING_RATE] = [128, 4, 0.001];
const LOSS = { gamma: 32, margin: 0.25 };
/** The mean losses of the warm-up steps may differ by this fraction. */
const TOLERANCE = 0.01;

/** Prints a row for each turn. @throws Error when the two sides do not compute the same losses */
export async function timeLayersModel({ batch, side, steps, turns, threads }: LayersOptions): Promise<Summary> {
  const engine = tensorflowEngine(startRuntime({ directory: locateRuntime().directory, intraOpThreads: threads }));
  await tf.setBackend('tensorflow');
  const model = resnet14(side);
  const recipe = parseRecipe(`
name: layers
model: { backbone: iresnet, inputShape: [${side}, ${side}, 3], embeddingDimension: ${DIMENSION} }
losses: [{ kind: pair-circle, gamma: ${LOSS.gamma}, margin: ${LOSS.margin} }]
batch: { global: ${batch} }
optimizer: { kind: sgd, learningRate: ${LEARNING_RATE}, momentum: 0.9, weightDecay: 0, clipNorm: null }
epochs: 1`);
  const sizes = { numClasses: batch, numShards: 1, totalSteps: 1_000, stepsPerEpoch: 1_000 };
  await using trainer = createTrainer({ engine, group: null, recipe, network: fromLayersModel(model), ...sizes });
  const images = noise(batch * side * side * 3, 0);
  const labels = Int32Array.from({ length: batch }, (_, index) => Math.floor(index / IMAGES_PER_CLASS));
  const compiled = async (count: number): Promise<number> => {
    let sum = 0;
    for (let step = 0; step < count; step++) {
      const pending = await trainer.gradients([{ images, labels, items: labels }]);
      await trainer.apply(pending);
      sum += pending.loss;
    }
    return sum / count;
  };

  model.compile({ optimizer: tf.train.momentum(LEARNING_RATE, 0.9), loss: layersLoss(circleLoss(LOSS)) });
  // The images of model.fit lie ready and normalised, whereas the compiled step uploads and normalises its own.
  const x = tf.tensor(
    Float32Array.from(images, (value) => value / 127.5 - 1),
    [batch, side, side, 3],
  );
  const y = layersTargets(model, labels);
  const fitted = async (count: number): Promise<number> => {
    const { history } = await model.fit(x, y, {
      batchSize: batch,
      epochs: count,
      shuffle: false,
      verbose: 0,
      yieldEvery: 'never',
    });
    return (history['loss'] as number[]).reduce((sum, loss) => sum + loss) / count;
  };

  const [ours, theirs] = [await compiled(WARM_UP_STEPS), await fitted(WARM_UP_STEPS)];
  if (!(Math.abs(ours / theirs - 1) < TOLERANCE))
    throw new Error(`The losses differ: ${ours} compiled, and ${theirs} with model.fit.`);
  console.log(
    `ResNet-14, ${model.countParams()} parameters, batch ${batch} of ${side}×${side}, fp32, ${engine.description}`,
  );
  console.log(
    `mean loss of the first ${WARM_UP_STEPS} steps: ${ours.toFixed(4)} compiled, ${theirs.toFixed(4)} with model.fit`,
  );
  console.log('seconds per step  compiled model.fit     ratio');
  const timed = async (train: (count: number) => Promise<number>): Promise<number> => {
    const beginMs = performance.now();
    await train(steps);
    return (performance.now() - beginMs) / 1000 / steps;
  };
  const pairs: Pair[] = [];
  for (let turn = 1; turn <= turns; turn++) {
    const [seconds, peerSeconds] = [await timed(compiled), await timed(fitted)];
    pairs.push({ seconds, peerSeconds });
    console.log(row(`turn ${turn}`, [seconds, peerSeconds, peerSeconds / seconds]));
  }
  const summary = summarise(pairs);
  console.log(row('median, geomean', [summary.secondsPerStep, summary.peerSecondsPerStep, summary.geomean]));
  return summary;
}

/** The CIFAR ResNet with two blocks in each of its three stages. */
function resnet14(side: number): tf.LayersModel {
  const { layers } = tf;
  let seed = 0;
  const kernelInitializer = (): ReturnType<typeof tf.initializers.heNormal> =>
    tf.initializers.heNormal({ seed: ++seed });
  const chain = (x: tf.SymbolicTensor | tf.SymbolicTensor[], ...steps: tf.layers.Layer[]): tf.SymbolicTensor =>
    steps.reduce((value, layer) => layer.apply(value) as tf.SymbolicTensor, x) as tf.SymbolicTensor;
  const convNorm = (filters: number, kernelSize: number, strides: number): tf.layers.Layer[] => [
    layers.conv2d({
      filters,
      kernelSize,
      strides,
      padding: 'same',
      useBias: false,
      kernelInitializer: kernelInitializer(),
    }),
    layers.batchNormalization(),
  ];
  const images = tf.input({ shape: [side, side, 3] });
  let x = chain(images, ...convNorm(16, 3, 1), layers.reLU());
  for (const filters of [16, 16, 32, 32, 64, 64]) {
    const stride = x.shape[3] === filters ? 1 : 2;
    const body = chain(x, ...convNorm(filters, 3, stride), layers.reLU(), ...convNorm(filters, 3, 1));
    x = chain([body, stride === 1 ? x : chain(x, ...convNorm(filters, 1, stride))], layers.add(), layers.reLU());
  }
  const outputs = chain(
    x,
    layers.globalAveragePooling2d({}),
    layers.dense({ units: DIMENSION, kernelInitializer: kernelInitializer() }),
  );
  return tf.model({ inputs: images, outputs });
}
