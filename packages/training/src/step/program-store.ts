import type { Program } from '@circlet/tensorflow';

/** Caches programs, so that a return to an earlier world size compiles nothing. */
export interface ProgramStore extends Disposable {
  /** Returns the graph with this key, and compiles it if it is missing. */
  take(key: string, compile: () => Program): Program;
  has(key: string): boolean;
}

export function programStore(): ProgramStore {
  const programs = new Map<string, Program>();
  return {
    take(key, compile) {
      const program = programs.get(key) ?? compile();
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
