// The cluster simulation in tools/campaign bundles this worker logic, and runs it without sockets, files or TensorFlow.
export { shardedHead } from '@circlet/training/internal';
export type { BuiltWorker } from './build-worker.ts';
export { controlInbox, type WritableInbox } from './control/control-inbox.ts';
export type { ControlLink } from './control/control-link.ts';
export { participate } from './elastic/participate.ts';
export { LeftBehindError } from './errors.ts';
