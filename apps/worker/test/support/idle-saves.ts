import { vi } from 'vitest';
import { BackgroundSaves, type BackgroundSavesDependencies } from '../../src/checkpoint/background-saves.ts';

/** Returns a worker's background saves in a folder that no other worker writes to. */
export function idleSaves(changed: Partial<BackgroundSavesDependencies> = {}): BackgroundSaves {
  return new BackgroundSaves({
    nowMs: () => 0,
    patienceMs: 0,
    folder: () => ({ isBusy: false, savedStep: 0 }),
    onSaved: () => Promise.resolve(),
    onMissed: vi.fn(),
    onProgress: vi.fn(),
    ...changed,
  });
}
