/**
 * The networks that turn images into embeddings, for any TensorFlow.js backend in Node.
 *
 * @module @circlet/backbone
 */

import * as ops from '@circlet/ops';
import * as tf from '@tensorflow/tfjs-core';
import { provideRuntime } from './runtime.ts';

provideRuntime(tf, ops);

export { BUILT_IN_BACKBONES } from './built-ins.ts';
export { abe, type AbeOptions } from './models/abe.ts';
export { bier, type BierOptions } from './models/bier.ts';
export { hdc, type HdcOptions } from './models/hdc.ts';
export { bnInception, type BnInceptionOptions } from './models/bn-inception.ts';
export { createModel, type Model, type ModelOptions } from './create-model.ts';
export { BackboneError, BackboneInputError, BackboneOptionsError, BackboneTensorMissingError } from './errors.ts';
export { drawParameters, initialBuffers, initialParameters } from './layers/initial-values.ts';
export { type ImageShape } from './input-size.ts';
export { iresnet, type IResNetDepth, type IResNetOptions } from './models/iresnet.ts';
export { PROBE_PREFIX, withLinearProbe, withProjection } from './models/linear-probe.ts';
export { mgn, type MgnOptions } from './models/mgn.ts';
export { mobileFaceNet, type MobileFaceNetOptions } from './models/mobilefacenet.ts';
export type * from './network.ts';
export { isModuleLike, moduleScope } from './layers/module.ts';
export { countParameters, networkTable } from './network-table.ts';
export { pcb, type PcbOptions } from './models/pcb.ts';
export { type Pooling } from './layers/pooling.ts';
export {
  resnet18,
  resnet34,
  resnet50,
  type ResNetOptions,
  type ResNetOptions as ResNet50Options,
} from './models/resnet.ts';
export { vit, type VitOptions } from './models/vit.ts';
export {
  type BackboneContext,
  type BackboneDefinition,
  type BackboneSpec,
  defineBackbone,
  networkFrom,
} from './custom/define-backbone.ts';
export { callTraced } from './custom/call-traced.ts';
export { fromLayersModel, type LayersModelLike } from './custom/from-layers-model.ts';
export * as nn from './layers/nn.ts';
