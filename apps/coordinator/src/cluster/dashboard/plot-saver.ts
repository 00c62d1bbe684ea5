import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { writeWhole } from '@circlet/common';
import { backgroundWriter } from '@circlet/common/internal';
import { PLOTS_FILE } from '../run-folder/file-names.ts';
import { formatPlots, NO_PLOTS, type DashboardPlots, readPlots } from './plots-format.ts';

/** Saves the dashboard's plots, so that they survive a resume or failover. */
export interface PlotSaver {
  /** Saves changes if a save is due. It never rejects. */
  tick(): Promise<void>;
  /** Saves changes now. It never rejects, because a full disk must not stop training. */
  save(): Promise<void>;
}

export interface PlotSaverOptions {
  readonly folder: string;
  /** A plot that has changed must be a new object, because changes are found by identity. */
  readonly currentPlots: () => DashboardPlots;
  readonly nowMs: () => number;
  readonly warn: (text: string) => void;
}

/** Densities come every 2 s and losing a few is harmless, so they wait this long. Retrievals are saved at once. */
const SAVE_MS = 10_000;

export function plotSaver({ folder, currentPlots, nowMs, warn }: PlotSaverOptions): PlotSaver {
  const path = join(folder, PLOTS_FILE);
  let saved = NO_PLOTS;
  let savedMs = nowMs();
  let written = Promise.resolve();

  const onFailing = ({ message }: Error): void =>
    warn(`cannot write ${path}: ${message}. After a coordinator failover, the dashboard will lack its images.`);
  const write = backgroundWriter(path, () => writeWhole(path, formatPlots(saved)), onFailing);
  const save = (): Promise<void> => {
    const plots = currentPlots();
    if (plots.densities !== saved.densities || plots.retrievals !== saved.retrievals) {
      saved = plots;
      savedMs = nowMs();
      written = write();
    }
    return written;
  };
  return {
    tick() {
      const isDue = currentPlots().retrievals !== saved.retrievals || nowMs() - savedMs >= SAVE_MS;
      return isDue ? save() : written;
    },
    save,
  };
}

/** Loads the plots saved in a run folder. A corrupt file only gives a warning, because training must continue. */
export function loadPlots(folder: string, warn: (text: string) => void): DashboardPlots {
  const path = join(folder, PLOTS_FILE);
  if (!existsSync(path)) return NO_PLOTS;
  try {
    return readPlots(path);
  } catch (error) {
    warn(`${(error as Error).message}. The dashboard will show new images after the next evaluation.`);
    return NO_PLOTS;
  }
}
