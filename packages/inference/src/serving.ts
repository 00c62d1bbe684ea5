// This entry point has what a server needs to run a model on images that arrive one at a time.
export { type Comparison, decide, type DecisionRule, decisionRule, type ThresholdChoice } from './compare/decide.ts';
export { mirrorImages } from './embed/mirror-images.ts';
export { shapeOf } from '@circlet/training/loader';
export { decodersThatFit } from '@circlet/tensorflow/hardware';
export { loadModel, modelHash, readEmbeddingTensors } from './open-model.ts';
export { loadResidentIndex, type ResidentIndex } from './search/resident-index.ts';
