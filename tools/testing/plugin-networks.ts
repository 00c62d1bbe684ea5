import { defineBackbone, type Network, networkFrom, nn } from '@circlet/backbone';
import * as tf from '@tensorflow/tfjs';

export const SIDE = 8;
export const DIMENSION = 5;

export function networkOf(build: () => nn.ModuleLike | Network): Network {
  const definition = { ...defineBackbone({ name: 'mine', build }), file: 'mine.mjs' };
  return networkFrom(definition, { inputShape: [SIDE, SIDE, 3], embeddingDimension: DIMENSION, options: {} }, 1);
}

/** A transformer block as users write it: with a class token, a mask, a table of biases, and heads in two ways. */
export function attention(): nn.Module {
  const [HEADS, TOKENS] = [2, 17];
  const children = {
    patches: nn.conv2d({ inChannels: 3, outChannels: SIDE, kernelSize: 2, stride: 2, padding: 0 }),
    classToken: nn.parameter([1, 1, SIDE]),
    positions: nn.parameter([TOKENS, SIDE]),
    biases: nn.parameter([TOKENS]),
    mixing: nn.parameter([SIDE, SIDE]),
    qkv: nn.linear(SIDE, 3 * SIDE),
    fc: nn.linear(SIDE, DIMENSION),
  };
  return nn.module(children, (images, { patches, classToken, positions, biases, mixing, qkv, fc }) => {
    const [batch = 0] = images.shape;
    const x = tf.concat([classToken.tile([batch, 1, 1]), patches(images).reshape([batch, -1, SIDE])], 1).add(positions);
    const { mean, variance } = tf.moments(x, -1, true);
    const heads = qkv(x.sub(mean).div(variance.add(1e-5).sqrt())).reshape([batch, TOKENS, 3, HEADS, -1]);
    const [q, k, v] = tf.unstack(heads.transpose([2, 0, 3, 1, 4])) as [tf.Tensor, tf.Tensor, tf.Tensor];
    const distances = Array.from({ length: TOKENS ** 2 }, (_, at) => Math.abs(Math.floor(at / TOKENS) - (at % TOKENS)));
    const distances_TT = tf.tensor2d(distances, [TOKENS, TOKENS], 'int32');
    const scores = tf.matMul(q, k, false, true).add(biases.gather(distances_TT));
    const weights = tf.where(distances_TT.less(9), scores, -Infinity).softmax();
    const attended = x.add(tf.einsum('bhqk,bhkd->bqhd', weights, v).reshape(x.shape).matMul(mixing));
    const merged = attended.reshape([batch * HEADS, TOKENS, -1]);
    const again = merged
      .matMul(merged.transpose([0, 2, 1]))
      .softmax()
      .matMul(merged)
      .reshape(x.shape);
    return fc(again.slice([0, 0], [batch, 1]).squeeze([1]).add(again.mean(1)));
  });
}

export function rearranged(): nn.Module {
  return nn.sequential(
    nn.conv2d({ inChannels: 3, outChannels: SIDE, kernelSize: 3, dilation: 2 }),
    nn.module({ positions: nn.parameter([SIDE, SIDE, SIDE]) }, (x, { positions }) => x.add(positions)),
    (x) => tf.where(x.greaterEqual(x.mean(3, true)), x, tf.zerosLike(x)).add(x.max([1, 2], true).mul(tf.ones(x.shape))),
    (x) => tf.concat(tf.split(x, [3, 5], 2).reverse(), 2).pad([[0, 0], [1, 0], [0, 0], [0, 4]]), // prettier-ignore
    (x) => tf.stridedSlice(x, [0, -1, 1, 0], [0, 0, 7, 0], [1, -2, 1, 1], 9, 9),
    (x: tf.Tensor4D) => tf.depthToSpace(x, 2),
    nn.conv2d({ inChannels: 3, outChannels: 6, kernelSize: 3, stride: 2, dilation: 3, groups: 3 }),
    nn.flatten(),
    nn.linear(4 * 6 * 6, DIMENSION),
  );
}
