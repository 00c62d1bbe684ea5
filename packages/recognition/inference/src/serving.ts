// This entry point has what a server needs to run a model on images that arrive one at a time.
export { decisionRule, type ThresholdChoice } from './compare/decide.ts';
export { faceDetector } from './faces.ts';
export { compareWith, type ModelInfo, openResidentModel, type ResidentModelOptions } from './resident-model.ts';
