// Writes, verifies and reads training checkpoints and safetensors files, and transfers them between hosts.
export {
  becomeWriter,
  checkpointFolder,
  checkpointName,
  type CheckpointReference,
  latestCheckpoint,
  listCheckpoints,
  pruneCheckpoints,
  type RetentionOptions,
} from './checkpoint-folder.ts';
export { type CheckpointState, type JsonValue } from './checkpoint-state.ts';
export {
  CheckpointArchitectureError,
  CheckpointContentError,
  CheckpointDamagedError,
  CheckpointError,
  CheckpointIncompleteError,
  CheckpointMissingError,
  CheckpointNoneGoodError,
  CheckpointUnreadableError,
  CheckpointVersionError,
  CheckpointWriteError,
} from './errors.ts';
export { type LastGood, lastGoodCheckpoint } from './last-good.ts';
export {
  type ExpectedTensors,
  readCheckpoint,
  readCheckpointState,
  scanCheckpoint,
  type StoredCheckpoint,
} from './read-checkpoint.ts';
export {
  fileOrder,
  type NamedTensor,
  type TensorMap,
  type TensorSource,
  type TensorSources,
} from './safetensors-header.ts';
export {
  PIECE_VALUES,
  readSafetensors,
  type SafetensorsFile,
  scanSafetensors,
  type ScanOptions,
  type StoredTensor,
} from './safetensors-read.ts';
export { type FileDigest, writeSafetensors } from './safetensors-write.ts';
export { decodeValues } from './tensor-values.ts';
export { type ExpectedTensor, mustMatchTensors } from './tensors-match.ts';
export { verifyCheckpoint } from './verify-checkpoint.ts';
export { type CheckpointContent, type CheckpointDraft, draftCheckpoint, writeCheckpoint } from './write-checkpoint.ts';
export { numElements } from '@circlet/common';
export {
  DETECTOR_FILE,
  DOUBTFUL_FACES_FILE,
  EMBEDDINGS_FILE,
  PRETRAINED_FOLDER,
  type FileAnswer,
  type FileRequest,
  TRAINING_RECORD_FILE,
} from './transfer/messages.ts';
export type { LocalCheckpoint } from './transfer/file-transfer.ts';
export { type RunFolder, runFolderClient } from './transfer/run-folder-client.ts';
export { type CheckpointMirror, type RunFolderServer, runFolderServer } from './transfer/run-folder-server.ts';
export {
  missingThresholdHint,
  readModelMetadata,
  readModelThreshold,
  writeModelMetadata,
  writeModelThreshold,
} from './model-threshold.ts';
export { fileDigest } from './file-digest.ts';
