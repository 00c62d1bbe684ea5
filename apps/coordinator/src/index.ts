export { loadModelOptions, resolveOptions } from './resolve-options.ts';
export { group } from './operations/group.ts';
export { loadModel } from './operations/load-model.ts';
export { compare, evaluate, runTask } from './operations/use-model.ts';
export type { Report } from './cluster/output/report.ts';
export type { TaskContext } from './cluster/processes/worker-program.ts';
export { SFACE } from './cluster/settings/pinned-files.ts';
