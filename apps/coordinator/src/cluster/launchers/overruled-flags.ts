/** Each task uses its own values of these options. The leader's decide everything else. */
const OWN_OPTIONS = ['nodes', 'nodeRank', 'rendezvous', 'rendezvousTimeout', 'device', 'plugin', 'logFormat', 'quiet'];
import type { TaskOptions } from '../job/offer.ts';

/** Returns a warning that names the flags of a task that the leader's command overrules, or null if there are none. */
export function overruledFlagsWarning(
  task: { readonly rank: number; readonly host: string; readonly options?: TaskOptions },
  leader: { readonly rank: number; readonly options?: TaskOptions },
): string | null {
  const flags = Object.entries(task.options ?? {})
    .filter(([key]) => !OWN_OPTIONS.includes(key))
    .filter(([key, value]) => JSON.stringify(value) !== JSON.stringify(leader.options?.[key]))
    .map(([key]) => `--${key.replaceAll(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`)}`);
  if (flags.length === 0) return null;
  return `These flags of task ${task.rank} on ${task.host} are ignored, because they differ from those of task ${leader.rank}, which decides for the job: ${flags.join(', ')}. Run the same command on all nodes.`;
}
