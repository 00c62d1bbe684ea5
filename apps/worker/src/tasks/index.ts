// This entry point has what another program needs to give a worker a task. It loads neither TensorFlow nor tfjs.
export * from './flags.ts';
export * from './messages.ts';
