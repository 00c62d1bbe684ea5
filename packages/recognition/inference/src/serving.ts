// This entry point has what a server needs to run a model on images that arrive one at a time. `decide` compares a
// similarity with the threshold for "same", `shapeOf` gives a model's input size, `decodersThatFit` counts the image
// decoder processes that fit the host, and `loadResidentIndex` holds a gallery's embeddings in memory for searching.
export { type Comparison, decide, type DecisionRule, decisionRule, type ThresholdChoice } from './compare/decide.ts';
export { faceDetector } from './faces.ts';
export { mirrorImages } from './embed/mirror-images.ts';
export { shapeOf } from '@circlet/training/loader';
export { decodersThatFit } from '@circlet/tensorflow/hardware';
export { loadModel, modelHash, readEmbeddingTensors } from './open-model.ts';
export { compareWith, type ModelInfo, openResidentModel, type ResidentModelOptions } from './resident-model.ts';
export {
  loadResidentEmbeddings as loadResidentIndex,
  type ResidentEmbeddings as ResidentIndex,
} from './search/resident-embeddings.ts';
