export { LOCK_FILE } from '@circlet/checkpoint/internal';

/** Each coordinator has its own state file in the run folder, so one that was presumed dead overwrites no other's. */
export const STATE_FILE_NAME: RegExp = /^coordinator-(\d+)\.state$/;

/** The processes that a launcher started read the job's shared secret from this file, if they share the folder. */
export const SECRET_FILE = '.job-secret';

/** Holds the coordinator's keys while the run lasts. Any process that can read it can take over the run. */
export const KEYS_FILE = 'coordinator.keys';

/** Holds the recipe that was trained, if the run kept the pretrained model and recipe.yaml describes its input. */
export const TRAINED_RECIPE_FILE = 'recipe-as-trained.yaml';

/** Holds one line for each event of the jobs that trained in this folder. */
export const EVENTS_FILE = 'events.jsonl';

/** Holds the events of the run's earlier folders, if it was resumed in a new one. */
export const EARLIER_EVENTS_FILE = 'earlier-events.jsonl';

/** Holds the training curves. */
export const HISTORY_FILE = 'history.json';

/** Holds the dashboard's similarity plots and retrieval gallery. */
export const PLOTS_FILE = 'live-page.json';

/** Holds the key by which a resumed run finds its run in MLflow. */
export const MLFLOW_FILE = 'mlflow.json';

/** This folder keeps the candidates that a run had chosen before it was trained further. */
export const CHOSEN_FOLDER = 'chosen';

/** This folder keeps a teacher that is a checkpoint, under its hash, because the teacher's own run may prune it. */
export const TEACHER_FOLDER = 'teacher';

/** The event files are in this folder of a run. TensorBoard reads them in the order of their names. */
export const TENSORBOARD_FOLDER = 'tensorboard';

export const EVENT_FILE_NAME: RegExp = /^events\.out\.tfevents\.(\d{6})\.circlet$/;

/** The coordinator rewrites this file every few seconds, and `circlet status` reads it. */
export const STATUS_FILE = 'status.json';

/** Holds the status of a job that still waits for its tasks, and so does not own the folder yet. */
export const RENDEZVOUS_FILE = '.rendezvous-status';

/** `circlet stop` writes this file, and the job that it names saves a checkpoint and exits. */
export const STOP_FILE = 'stop';

/** Holds the coordinator's log as text, wherever its standard output goes. */
export const LOG_FILE = 'coordinator.log';
