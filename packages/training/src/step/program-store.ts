import type { Program } from '@circlet/tensorflow';

/**
 * A cache of compiled graphs. After a resize, it supplies every graph that an earlier world size has already needed.
 */
export interface ProgramStore extends Disposable {
  /** Returns the graph with this key, and compiles it if it is missing. */
  take(key: string, compile: () => Program): Program;
  has(key: string): boolean;
}

export function programStore(): ProgramStore {
  const programs = new Map<string, Program>();
  return {
    take(key, compile) {
      const cached = programs.get(key);
      if (cached !== undefined) return cached;
      const program = compile();
      programs.set(key, program);
      return program;
    },
    has: (key) => programs.has(key),
    [Symbol.dispose]() {
      programs.forEach((program) => program[Symbol.dispose]());
      programs.clear();
    },
  };
}
