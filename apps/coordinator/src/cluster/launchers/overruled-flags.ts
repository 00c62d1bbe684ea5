import type { TaskOptions } from '../job/offer.ts';

/** Each task uses its own values of these options. The leader's decide everything else. */
const OWN_OPTIONS = ['nodes', 'nodeRank', 'rendezvous', 'rendezvousTimeout', 'device', 'plugin', 'logFormat', 'quiet'];

/** Returns the options that should be the same in all tasks of a job, sorted by name. */
export function sharedOptions(options: object = {}): [string, unknown][] {
  const shared = Object.entries(options).filter(([key, value]) => value !== undefined && !OWN_OPTIONS.includes(key));
  return shared.sort(([a], [b]) => (a < b ? -1 : 1));
}

/** Returns a warning that names the flags of a task that the leader's command overrules, or null if there are none. */
export function overruledFlagsWarning(
  task: {
    readonly rank: number;
    readonly host: string;
    readonly options?: TaskOptions;
    readonly jobByFolder?: string | undefined;
  },
  leader: { readonly rank: number; readonly options?: TaskOptions; readonly jobByFolder?: string | undefined },
): string | null {
  const isSameFolder = task.jobByFolder !== undefined && task.jobByFolder === leader.jobByFolder;
  const flags = sharedOptions(task.options)
    .filter(([key]) => key !== 'runDir' || !isSameFolder)
    .filter(([key, value]) => JSON.stringify(value) !== JSON.stringify(leader.options?.[key]))
    .map(([key]) => `--${key.replaceAll(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`)}`);
  if (flags.length === 0) return null;
  return `These flags of task ${task.rank} on ${task.host} are ignored, because they differ from those of task ${leader.rank}, which decides for the job: ${flags.join(', ')}. Run the same command on all nodes.`;
}
