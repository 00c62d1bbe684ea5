import { softmax } from '@circlet/ops';
import * as tf from '@tensorflow/tfjs-core';
import { attribute, type Op } from '../op.ts';
import { tensorOf, type Value, valueOf } from '../value.ts';
import { diagonals } from './filling.ts';
import { permute, reshape } from './shapes.ts';

// Shapes: B = images, H = heads, Q = queries, K = keys, D = features of a head.

/** Returns [B, H, tokens, D]. An input of rank 3 has its heads side by side in its last axis. */
function byHead(x: Value, numHeads: number): tf.Tensor4D {
  const [batch = 0, length = 0, features = 0] = x.shape;
  const split =
    x.shape.length === 4 ? x : permute(reshape(x, [batch, length, numHeads, features / numHeads]), [0, 2, 1, 3]);
  return tensorOf(split) as tf.Tensor4D;
}

/** In grouped-query attention, several heads of the queries share one of the keys and values. */
function repeatHeads(x: tf.Tensor4D, numHeads: number): tf.Tensor {
  const [batch, numSharedHeads, length, features] = x.shape;
  if (numSharedHeads === numHeads) return x;
  return tf.reshape(tf.tile(x, [1, 1, numHeads / numSharedHeads, 1]), [batch, numHeads, length, features]);
}

/** Turns a boolean mask into a term to add to the scores: log 1 = 0 for an allowed key, and log 0 = −∞ otherwise. */
function biasOf(mask: tf.Tensor): tf.Tensor {
  return mask.dtype === 'bool' ? tf.log(tf.cast(mask, 'float32')) : mask;
}

/** A query that may see no key gets weights of 0. */
function maskedSoftmax(scores_BHQK: tf.Tensor, bias: tf.Tensor): tf.Tensor {
  const seesKeys = tf.any(tf.notEqual(bias, -Infinity), -1, true);
  return tf.mul(softmax(tf.add(scores_BHQK, tf.where(seesKeys, bias, 0))), tf.cast(seesKeys, 'float32'));
}

/** `scaled_dot_product_attention` becomes this op from op set 23 on. `refuses` names an unsupported feature. */
export const ATTENTION: Op = {
  refuses(node) {
    if (node.inputs.slice(4).some(Boolean)) return 'a key-value cache';
    if (node.outputs.slice(1).some(Boolean)) return 'several outputs';
    return ['left_window_size', 'right_window_size'].find((name) => attribute(node, name, -1) !== -1);
  },
  run([query, key, value, mask], node) {
    const queries_BHQD = byHead(query, attribute(node, 'q_num_heads', 1));
    const [batch, numHeads, numQueries, features] = queries_BHQD.shape;
    const [keys_BHKD, values_BHKD] = [key, value as Value].map((x) =>
      repeatHeads(byHead(x, attribute(node, 'kv_num_heads', 1)), numHeads),
    ) as [tf.Tensor4D, tf.Tensor4D];
    const scaled_BHQD = tf.mul(queries_BHQD, attribute(node, 'scale', features ** -0.5));
    const products_BHQK = tf.matMul(scaled_BHQD, keys_BHKD, false, true);
    const cap = attribute(node, 'softcap', 0);
    const scores_BHQK = cap > 0 ? tf.mul(tf.tanh(tf.div(products_BHQK, cap)), cap) : products_BHQK;
    const biases = [
      ...(mask === undefined ? [] : [tensorOf(mask)]),
      // `diagonals` is the key's position minus the query's, so a causal query sees the keys up to its own position.
      ...(attribute(node, 'is_causal', 0) === 0 ? [] : [tf.lessEqual(diagonals(numQueries, keys_BHKD.shape[2]), 0)]),
    ].map(biasOf);
    const bias = biases.length === 0 ? null : biases.reduce((a, b) => tf.add(a, b));
    const weights_BHQK = bias === null ? softmax(scores_BHQK) : maskedSoftmax(scores_BHQK, bias);
    const result = valueOf(tf.matMul(weights_BHQK, values_BHKD));
    if (query.shape.length === 4) return result;
    return reshape(permute(result, [0, 2, 1, 3]), [batch, numQueries, numHeads * values_BHKD.shape[3]]);
  },
};
