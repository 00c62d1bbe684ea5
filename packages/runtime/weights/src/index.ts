export { decodeOnnxGraph, decodeOnnxTensor } from '@circlet/onnx/format';
export { describeMatch } from './describe-match.ts';
export {
  type WeightDifferences,
  WeightsError,
  WeightsFormatError,
  WeightsMismatchError,
  WeightsStructureError,
  WeightsUnreadableError,
  WeightsUnsupportedError,
  WeightsWriteError,
} from './errors.ts';
export { exportNetwork, type ExportOptions, type GraphFormat } from './export-network.ts';
export { type MatchedWeights, matchWeights } from './match-weights.ts';
export { usualNames, WEIGHT_NAMES, type WeightNames } from './name-maps.ts';
export { detectorNetwork } from './onnx/detector-network.ts';
export { type OnnxModel, readOnnxModel } from './onnx/read-model.ts';
export { stateDictProblem } from './onnx/backbone-weights.ts';
export { isOnnxBackbone, onnxBackbone, packBackbone } from './onnx/stored-backbone.ts';
export { readWeights, type WeightsFile } from './read-weights.ts';
export type { WeightsFormat } from './weights-source.ts';
export { writeStateDict, writeWeights } from './write-weights.ts';
