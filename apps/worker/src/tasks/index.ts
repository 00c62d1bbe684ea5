// This entry point lets another program give a worker a job, such as evaluating, without loading TensorFlow or tfjs.
export * from '@circlet/inference/flags';
export { codeHash } from '../code-hash.ts';
export * from './join-flags.ts';
export * from './messages.ts';
export { superviseWorker } from './supervise-worker.ts';
