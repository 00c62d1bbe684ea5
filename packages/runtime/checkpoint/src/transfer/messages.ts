/**
 * Workers reach a run's output folder through the coordinator, the process that leads the run and has that folder on
 * its disk. These are the operations that they can request. A request never carries a path: it names a step and one of
 * a few file names, and the coordinator builds the path. Every request may be repeated after a lost connection.
 */
export type FileOperation =
  /** Tests whether the coordinator sees the folder `probeName(upload)`, which the worker has just created. */
  | 'probe'
  /** Makes the worker the only one that may write, by replacing all permits with that numbered `upload`. */
  | 'claim'
  /** Chooses the checkpoint to resume from, and cancels checkpoints that are still being written. */
  | 'resume'
  /** Works like `resume`, but does not hash the latest checkpoint, because the worker does so as it reads. */
  | 'latest'
  /** Finds and verifies the checkpoint of `step`. */
  | 'find'
  /** Copies the checkpoints of `steps` from the resumed run, in that order, unless the run folder has them. */
  | 'adopt'
  /** Reads one chunk of the file `name` in the checkpoint of `step`. */
  | 'read'
  /** Reads one chunk of the run's face detector. */
  | 'detector'
  /** Reads one chunk of the teacher's `weights` or `recipe`, or of a file of its checkpoint, as `name` says. */
  | 'teacher'
  /** Reads one chunk of the run's copy of its pretrained weights. */
  | 'pretrained'
  /** Announces that the run's model is about to be replaced, so that no scores of the old one stay beside it. */
  | 'replaceModel'
  /** Copies the run's model to `FIRST_MODEL_FILE`, and answers with its `sha256`. */
  | 'copyFirstModel'
  /** Makes the first model, which has `sha256`, the run's model again. */
  | 'restoreFirstModel'
  /** Starts the upload of the checkpoint of `step`. */
  | 'begin'
  /** Writes one chunk of the file `name`. */
  | 'write'
  /** Verifies an upload and gives it its final name. */
  | 'commit'
  /** Copies the checkpoint of `step`, or the file `name`, from the run folder to object storage. */
  | 'mirror'
  /** Removes an upload that will not be committed. */
  | 'discard'
  /** Removes an old checkpoint, because a worker's write on the shared disk lacks room. It fails if none can be spared. */
  | 'makeRoom'
  /** Lists the steps that have a checkpoint. */
  | 'list'
  /** Removes all checkpoints but the newest `keepLast` and those of `steps`. */
  | 'prune';

export interface FileRequest {
  /** A `FileOperation`. */
  readonly operation: string;
  /** A random number that identifies one upload. */
  readonly upload?: number;
  /** Whether the upload is the checkpoint of `step`. Otherwise it is the single file `name`. */
  readonly isCheckpoint?: boolean;
  readonly step?: number;
  readonly name?: string;
  readonly offset?: number;
  readonly data?: Uint8Array;
  /** The SHA-256 of the uploaded file. For a checkpoint it is that of state.json, which has the checksums of the other files. */
  readonly sha256?: string;
  readonly keepLast?: number;
  readonly steps?: readonly number[];
}

export interface FileAnswer {
  /** This says why the request failed. It is absent or empty on success. */
  readonly error?: string;
  readonly errorCode?: string;
  /** The answer to `probe`: whether the worker and the coordinator see the same disk. */
  readonly isShared?: boolean;
  /** The checkpoint's folder on the coordinator's host, or for `probe` the run's URL in object storage, if any. */
  readonly path?: string;
  readonly step?: number;
  /** The SHA-256 of the checkpoint's state.json. */
  readonly sha256?: string;
  /** The sizes of `CHECKPOINT_FILES`, in that order. */
  readonly sizes?: readonly number[];
  readonly data?: Uint8Array;
  readonly steps?: readonly number[];
  /** Messages for the user. */
  readonly notes?: readonly { readonly level: string; readonly text: string }[];
}

/** This file of a run's folder records what the run and its ancestors were trained on. */
export const TRAINING_RECORD_FILE = 'trained-on.json';

/** A model, a run or a prepared set that aligns faces keeps its detector in this file of its folder. */
export const DETECTOR_FILE = 'detector.onnx';

/** The coordinator holds this file of the run's folder while it runs. */
export const LOCK_FILE = '.coordinator-lock';

export const MODEL_FILE = 'model.safetensors';

/** Rank 0 reports this phase while it retries a failed write of the model. */
export const MODEL_WAIT_PHASE = 'waiting until the model can be written';

/** A run that may keep its pretrained model has the next two files in this folder. A resumed run inherits them. */
export const PRETRAINED_FOLDER = 'pretrained';

/** The weights that the run started from. */
export const PRETRAINED_FILE = 'pretrained/model.safetensors';

/** The model that the run saved before its first step. */
export const FIRST_MODEL_FILE = 'pretrained/first-model.safetensors';

/** This file of a run's folder lists the photos that show no face, or several. */
export const DOUBTFUL_FACES_FILE = 'doubtful-faces.json';

/** Rank 0 leaves the final evaluation's embeddings in this file of the run's folder, until the report is drawn. */
export const EMBEDDINGS_FILE = 'held-out.safetensors';

export const CHECKPOINT_FILES: readonly string[] = ['model.safetensors', 'optimizer.safetensors', 'state.json'];

/**
 * One message carries at most this many bytes of a file. The receiver refuses a protobuf message of over 65,536 fields,
 * and at worst counts every 2 bytes of file data as a field. So the data must stay under 2 × 65,536 bytes = 128 KiB.
 */
export const CHUNK_BYTES: number = 120 * 1024;

export function probeName(upload: number): string {
  return `.probe-${upload}`;
}
