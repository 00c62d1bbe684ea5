// Trains an IResNet with class-level Circle loss on two processes, and measures retrieval on classes that it has never seen.
// It needs four of Circlet's packages, and no coordinator. A class is one emoji, which up to seven vendors have drawn.
//
// In a clone of Circlet, run: node examples/data-parallel.mjs [SEED]
// Elsewhere, copy this file, pack the packages with `npx nx run-many -t pack -p loss backbone data collective`, and run:
//   npm install circlet-{loss,backbone,data,collective}-*.tgz @tensorflow/tfjs@4.22.0 @tensorflow/tfjs-backend-wasm@4.22.0 \
//     @iconify-json/{noto@1.2.9,noto-v1@1.2.5,twemoji@1.2.5,emojione@1.2.3,emojione-monotone@1.2.1} \
//     @iconify-json/fluent-emoji-{flat@1.2.6,high-contrast@1.2.6}
import { createModel, iresnet } from '@circlet/backbone';
import { forkGroup } from '@circlet/collective';
import { imageLoader, openDataset, placeOfStep, shuffledSampler, splitClasses } from '@circlet/data';
import { classCircleLoss, classHead, initialClassWeights, recallAt1 } from '@circlet/loss';
import * as tf from '@tensorflow/tfjs';
import '@tensorflow/tfjs-backend-wasm';

const SEED = Number(process.argv[2] ?? 1);
const WORLD_SIZE = 2;
const BATCH_PER_RANK = 32;
const NUM_STEPS = 150;
const LEARNING_RATE = 0.005;
const SIDE = 16; // The images and the network are this small because tfjs's wasm backend computes on one core.
const DIMENSION = 64;

// This process starts the other rank, which runs the same file. From here on, every line runs on both.
const group = await forkGroup(WORLD_SIZE);
const { rank } = group;
await tf.setBackend('wasm');

// Every rank computes the same order of global batches, and loads only its own part of each.
const { train, unseen } = splitClasses(await openDataset('emoji'), { kind: 'every-nth', every: 4, by: 'class' });
const globalBatch = WORLD_SIZE * BATCH_PER_RANK;
const sampler = shuffledSampler(train, { seed: SEED, globalBatch, shardSize: BATCH_PER_RANK });
const shape = { height: SIDE, width: SIDE, channels: 3 };
const loader = imageLoader(train, { shape, seed: SEED }); // The option `augment` would add crops, flips and more.

// The same seed gives every rank the same initial weights. The head has one weight vector for each training class.
const inputShape = [SIDE, SIDE, 3];
const network = iresnet({ depth: 10, widthMultiplier: 1 / 8, inputShape, embeddingDimension: DIMENSION });
const model = createModel(network, { seed: SEED, dropoutSeed: SEED * WORLD_SIZE + rank });
const numClasses = train.classes.length;
const initialWeights = initialClassWeights({ numClasses, dimension: DIMENSION, seed: SEED });
const classWeights = tf.variable(tf.tensor2d(initialWeights, [numClasses, DIMENSION]));
const criterion = classHead(classCircleLoss({ gamma: 64, margin: 0.25 }));
const optimizer = tf.train.adam(LEARNING_RATE);

if (rank === 0) console.log(`Recall@1 on unseen classes before training: ${await evaluate()}`);
for (let globalStep = 0; globalStep < NUM_STEPS; globalStep++) {
  const { epoch, step } = placeOfStep(sampler, globalStep);
  const items = sampler.shard(epoch, step, rank);
  const { images, labels } = await loader.load({ items, augment: { epoch, step, shard: rank } });
  const { value, grads } = tf.variableGrads(() => criterion(embed(images, true), classWeights, labels).loss);

  // A class-level loss is a mean over samples, so the mean of the ranks' gradients is the global batch's gradient.
  const arrays = [...Object.values(grads), value].map((tensor) => tensor.dataSync());
  await group.allReduce(arrays, { name: 'gradients and loss', operation: 'mean' });
  tf.tidy(() => {
    const averaged = Object.entries(grads).map(([name, { shape }], at) => [name, tf.tensor(arrays[at], shape)]);
    optimizer.applyGradients(Object.fromEntries(averaged));
  });
  tf.dispose([value, grads]);
  const [loss] = arrays.at(-1);
  if (rank === 0 && globalStep % 50 === 0) console.log(`step ${globalStep}: loss ${loss.toFixed(1)}`);
}
if (rank === 0) console.log(`Recall@1 on unseen classes after training: ${await evaluate()}`);

await group.barrier({ name: 'end' });
await Promise.all([loader, group].map((resource) => resource[Symbol.asyncDispose]()));

/** Embeds a batch of uint8 images. In training, batch norm uses this rank's batch and updates its running statistics. */
function embed(images, training) {
  const normalized = Float32Array.from(images, (value) => value / 127.5 - 1);
  return model.forward(tf.tensor1d(normalized).reshape([-1, ...inputShape]), { training }).embeddings_BD;
}

/** Returns how often a held-out image's nearest neighbor shows the same emoji. */
async function evaluate() {
  const heldOut = imageLoader(unseen, { shape, seed: SEED });
  const { images, labels } = await heldOut.load({ items: Int32Array.from(unseen.items.keys()), augment: null });
  await heldOut[Symbol.asyncDispose]();
  return `${(100 * tf.tidy(() => recallAt1(embed(images, false), labels))).toFixed(1)}%`;
}
