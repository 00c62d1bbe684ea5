// Helpers for Circlet's other packages. Nothing here is promised to users.
export {
  asPlainFile,
  checkpointRecipeText,
  followPointer,
  locateModel,
  type ModelFiles,
  weightsNote,
  readModelTensors,
  teacherSha256,
} from './model-files.ts';
export { bytePieces } from './byte-pieces.ts';
export { UNVERIFIED_FILE } from './checkpoint-folder.ts';
export { isClassWeights } from './class-weights.ts';
export { decodeState } from './checkpoint-state.ts';
export { LOCK_FILE, MODEL_WAIT_PHASE, PRETRAINED_FILE } from './transfer/messages.ts';
export { PERMIT_NAME, revokePermits } from './transfer/permit.ts';
export type { DownloadOptions } from './transfer/file-transfer.ts';
export type { DraftOptions } from './write-checkpoint.ts';
export { linkOrCopy } from './adopt-checkpoint.ts';
