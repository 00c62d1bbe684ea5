import type { Progress } from '@circlet/worker/simulation';
import type { Replica } from './history.ts';

export interface SavedCheckpoint {
  readonly step: number;
  readonly replica: Replica;
  readonly progress: Pick<Progress, 'position'>;
}

/** The simulated shared disk with the run folders. A checkpoint appears only when it is complete. */
export interface Disk {
  draft(folder: string, checkpoint: SavedCheckpoint): Draft;
  /** Makes the caller a folder's only writer, so that other writers' unfinished checkpoints never appear. */
  becomeWriter(folder: string): void;
  /** Returns the newest checkpoint in a folder, or the one that a path names. */
  newest(path: string): SavedCheckpoint | null;
}

export interface Draft {
  /** Publishes the checkpoint and returns its path, or null if another writer has taken the folder over. */
  name(): string | null;
}

export function simulatedDisk(): Disk {
  const files = new Map<string, SavedCheckpoint>();
  const drafts = new Map<string, Draft>();
  return {
    draft(folder, checkpoint) {
      const draft: Draft = {
        name() {
          if (drafts.get(folder) !== draft) return null;
          const path = `${folder}/step-${String(checkpoint.step).padStart(6, '0')}`;
          files.set(path, checkpoint);
          drafts.delete(folder);
          return path;
        },
      };
      drafts.set(folder, draft);
      return draft;
    },
    becomeWriter: (folder) => void drafts.delete(folder),
    newest(path) {
      const named = files.get(path);
      if (named !== undefined) return named;
      const inside = [...files].filter(([name]) => name.startsWith(`${path}/`));
      return inside.reduce<SavedCheckpoint | null>(
        (best, [, one]) => (best === null || one.step > best.step ? one : best),
        null,
      );
    },
  };
}
