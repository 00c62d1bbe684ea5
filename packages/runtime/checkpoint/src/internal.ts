// Helpers for Circlet's other packages. Nothing here is promised to users.
export {
  asPlainFile,
  checkpointRecipeText,
  locateModel,
  type ModelFiles,
  rawWeightsNote,
  readModelTensors,
} from './model-files.ts';
export { PRETRAINED_FILE } from './transfer/messages.ts';
export type { DownloadOptions } from './transfer/file-transfer.ts';
