import { serialization, type Tensor, tensor2d, type Tensor2D } from '@tensorflow/tfjs-core';
import { classLogits } from './class-logits.ts';
import { initialClassWeights } from './class-weights.ts';
import { LossInputError, LossOptionsError } from './errors.ts';
import { countProblems, seedProblems, throwIfAny } from './option-checks.ts';
import { warnOfUnknownOptions } from './unknown-options.ts';

export interface CosineHeadOptions {
  readonly numClasses: number;
  /** The number of weight vectors for each class, which is `centers` of sub-center ArcFace. Default: 1. */
  readonly weightsPerClass?: number;
  /** An integer that decides the initial weights. Default: 0. */
  readonly seed?: number;
  /** The layer's name. By default tfjs chooses one. */
  readonly name?: string;
  /** Default: true. */
  readonly trainable?: boolean;
  /** The embedding dimension as [D], which only the first layer of a sequential model needs. */
  readonly inputShape?: readonly number[];
}

/** Your import of `@tensorflow/tfjs` or `@tensorflow/tfjs-layers`. This package depends on neither. */
export interface LayersModule<Layer> {
  readonly layers: { readonly Layer: abstract new (...args: never[]) => Layer };
}

/** The members of `tf.layers.Layer` that the cosine head uses. */
interface BaseLayer extends serialization.Serializable {
  built: boolean;
  addWeight(name: string, shape: number[], dtype: 'float32', initializer: { apply(): Tensor }): { read(): Tensor };
  getConfig(): serialization.ConfigDict;
}

type LayerClass = serialization.SerializableConstructor<BaseLayer>;
type Shape = readonly (number | null)[];

/**
 * Creates the last layer of a model that trains with a loss on cosines, such as class-level Circle loss or ArcFace. The
 * layer learns one weight vector for each class, and turns embeddings [B, D] into their cosines [B, C] to those vectors.
 * `model.save` saves it with the model.
 *
 * @param tf - Your import of `@tensorflow/tfjs`, whose `Layer` class the head extends.
 * @throws LossOptionsError
 * @example
 * const layers = [tf.layers.dense({ inputShape: [2], units: 8 }), cosineHead(tf, { numClasses: 2 })];
 * const model = tf.sequential({ layers });
 * model.compile({ optimizer: 'adam', loss: layersLoss(classCircleLoss()) });
 */
export function cosineHead<Layer>(tf: LayersModule<Layer>, options: CosineHeadOptions): Layer {
  const CosineHead = registeredClass('cosineHead', tf);
  const { numClasses, weightsPerClass = 1, seed = 0, name, trainable, inputShape } = { ...options };
  const config = { numClasses, weightsPerClass, seed, name, trainable, inputShape };
  warnOfUnknownOptions('cosineHead', { ...options }, config);
  throwIfAny('cosineHead', [...countProblems({ numClasses, weightsPerClass }), ...seedProblems(seed)]);
  return new CosineHead(config) as Layer;
}

/**
 * Lets `tf.loadLayersModel` load models that have a {@link cosineHead}. A program that has created one need not call it.
 *
 * @param tf - Your import of `@tensorflow/tfjs`.
 * @example
 * registerCosineHead(tf);
 */
export function registerCosineHead(tf: LayersModule<unknown>): void {
  registeredClass('registerCosineHead', tf);
}

function registeredClass(caller: string, tf: LayersModule<unknown>): LayerClass {
  const Layer = (tf as Partial<typeof tf> | undefined)?.layers?.Layer as LayerClass | undefined;
  if (Layer === undefined) {
    throw new LossOptionsError(caller, ["the first argument must be tf, from import * as tf from '@tensorflow/tfjs'"]);
  }

  class CosineHead extends Layer {
    // Saved models name this class, the keys of its config and its weight, so none of them may change.
    static override readonly className = 'CircletCosineHead';
    readonly #config: Required<Pick<CosineHeadOptions, 'numClasses' | 'weightsPerClass' | 'seed'>>;
    #weights_CD: { read(): Tensor } | undefined;

    constructor(config: CosineHeadOptions) {
      super(config);
      const { numClasses, weightsPerClass = 1, seed = 0 } = config;
      this.#config = { numClasses, weightsPerClass, seed };
    }

    computeOutputShape([batchSize = null]: Shape): Shape {
      return [batchSize, this.#config.numClasses * this.#config.weightsPerClass];
    }

    build(inputShape: Shape): void {
      const [, dimension] = inputShape;
      if (inputShape.length !== 2 || typeof dimension !== 'number') {
        const problem = `must be embeddings [batch, D], got ${JSON.stringify(inputShape)}; put a flatten or pooling layer before it`;
        throw new LossInputError('cosineHead', 'input', problem);
      }
      const numRows = this.#config.numClasses * this.#config.weightsPerClass;
      // The rows start with a norm near 1. Much shorter ones would turn too fast at the model's learning rate.
      const initial = { numClasses: numRows, dimension, seed: this.#config.seed, standardDeviation: dimension ** -0.5 };
      const initializer = { apply: (): Tensor2D => tensor2d(initialClassWeights(initial), [numRows, dimension]) };
      this.#weights_CD = this.addWeight('class_weights', [numRows, dimension], 'float32', initializer);
      this.built = true;
    }

    call(inputs: Tensor | Tensor[]): Tensor2D {
      return classLogits.cosine([inputs].flat()[0]!, this.#weights_CD!.read());
    }

    override getConfig(): serialization.ConfigDict {
      return { ...super.getConfig(), ...this.#config };
    }
  }
  serialization.registerClass(CosineHead);
  return CosineHead;
}
