import { UsageError } from '@circlet/common';
import type { Command } from './command.ts';

/** The commands in the order of the help. Each is loaded only when it is called, so that none waits for another's libraries. */
const LOADERS: Readonly<Record<string, () => Promise<{ readonly command: Command }>>> = {
  train: () => import('./commands/train.ts'),
  launch: () => import('./commands/launch.ts'),
  serve: () => import('./commands/serve.ts'),
  join: () => import('./commands/join.ts'),
  'take-over': () => import('./commands/take-over.ts'),
  stop: () => import('./commands/stop.ts'),
  evaluate: () => import('./commands/evaluate.ts'),
  embed: () => import('./commands/embed.ts'),
  search: () => import('./commands/search.ts'),
  compare: () => import('./commands/compare.ts'),
  index: () => import('./commands/index.ts'),
  identify: () => import('./commands/identify.ts'),
  group: () => import('./commands/group.ts'),
  api: () => import('./commands/api.ts'),
  import: () => import('./commands/import.ts'),
  export: () => import('./commands/export.ts'),
  status: () => import('./commands/status.ts'),
  report: () => import('./commands/report.ts'),
  figures: () => import('./commands/figures.ts'),
  audit: () => import('./commands/audit.ts'),
  inspect: () => import('./commands/inspect.ts'),
  prepare: () => import('./commands/prepare.ts'),
  synthesize: () => import('./commands/synthesize.ts'),
  install: () => import('./commands/install.ts'),
  doctor: () => import('./commands/doctor.ts'),
  'explain-env': () => import('./commands/explain-env.ts'),
  predict: () => import('./commands/predict.ts'),
  chaos: () => import('./commands/chaos.ts'),
};

export const COMMAND_NAMES: readonly string[] = Object.keys(LOADERS);

/** @throws UsageError when no command has that name */
export async function loadCommand(name: string): Promise<Command> {
  const load = Object.hasOwn(LOADERS, name) ? LOADERS[name] : undefined;
  if (load === undefined) {
    throw new UsageError(`There is no command '${name}'. The commands are ${COMMAND_NAMES.join(', ')} and help.`);
  }
  return (await load()).command;
}
