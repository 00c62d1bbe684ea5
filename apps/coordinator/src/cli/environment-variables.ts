/**
 * Circlet's own environment variables, described in Markdown. `npm run reference` writes docs/reference/environment.md from this table.
 * A variable that only Circlet's processes and tests set has no description.
 */
export const ENVIRONMENT_VARIABLES: Readonly<Record<string, string | null>> = {
  CIRCLET_BUILD: null,
  CIRCLET_CALLED_AS: null,
  CIRCLET_CHAOS_DISK: null,
  CIRCLET_CHAOS_FOLDER: null,
  CIRCLET_CRASH_RECORD_FD: null,
  CIRCLET_CONVOLUTIONS:
    'How CPUs compute 3×3 convolutions in fp32: `winograd`, `direct`, or `auto` (the default), which times both once for each large shape and caches the faster one. Deterministic mode always uses `winograd`.',
  CIRCLET_COPY_HOST_VIEWS: null,
  CIRCLET_DISK_RETRY_SECONDS:
    'How long a read of the data may fail or stall before Circlet gives up. The default is 600. The value `skip` works like 0, and also lifts the limit of unreadable images for a command that has no flag for it. Decoding one image may take 60 s, or half of the value that you set if that is more.',
  CIRCLET_DOCTOR_RUN: null,
  CIRCLET_FORKED_RANK: null,
  CIRCLET_HANG_TIMEOUT: 'The default of `--hang-timeout`, in seconds.',
  CIRCLET_HEARTBEAT_TIMEOUT: 'The default of `--heartbeat-timeout`, in seconds.',
  CIRCLET_INSPECT_PORT:
    'Lets a debugger attach to the training workers, on 127.0.0.1. Worker N listens on this port plus N, or on any free port with 0, and worker 0 waits for the debugger. `--heartbeat-timeout` and `--hang-timeout` then default to a day.',
  CIRCLET_JOB_ID: null,
  CIRCLET_NX_PASSES_HANGUP: null,
  CIRCLET_OVER_SSH: null,
  CIRCLET_OFFERED_CACHES: null,
  CIRCLET_S3_CACHE_GB: 'The size limit of the local cache of `s3://` datasets, in GB. The default is 10.',
  CIRCLET_S3_RETRY_SECONDS: 'How long S3 is retried without any progress. The default is 60.',
  CIRCLET_SECRET: 'The shared secret with which the tasks of a multi-node job authenticate each other.',
  CIRCLET_SSH_TASK: null,
  CIRCLET_TENSORFLOW_DIR: "A folder with TensorFlow's libraries, to use instead of those that `circlet install` chose.",
  CIRCLET_TOKEN: 'The join token for `circlet join`, as an alternative to `--token-file`.',
};
