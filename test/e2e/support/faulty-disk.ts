import { spawnSync } from 'node:child_process';
import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Place } from './place.ts';

export const canCompile: boolean = process.platform === 'linux' && spawnSync('gcc', ['--version']).status === 0;

type State = 'failing' | 'stalled';

interface FaultyDisk {
  env(retrySeconds: number): Record<string, string>;
  begin(state: State, paths: string): void;
  end(state: State): void;
}

/** Compiles faulty-disk.c, which programs load if they get `env`. */
export function faultyDisk(place: Place): FaultyDisk {
  const library = join(place.path, 'disk.so');
  spawnSync('gcc', ['-shared', '-fPIC', '-o', library, join(import.meta.dirname, 'faulty-disk.c')]);
  return {
    env: (retrySeconds) => ({
      LD_PRELOAD: library,
      DISK: place.path,
      CIRCLET_DISK_RETRY_SECONDS: `${retrySeconds}`,
    }),
    begin: (state, paths) => writeFileSync(join(place.path, state), paths),
    end: (state) => rmSync(join(place.path, state)),
  };
}
