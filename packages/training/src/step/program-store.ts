import type { Program } from '@circlet/tensorflow';

/** Each rank of each world size may have its own graph, so a long run with many failures could collect hundreds. */
const MAX_IDLE_PROGRAMS = 16;

/** Caches programs, so that a return to a recent world size compiles nothing. */
export interface ProgramStore extends Disposable {
  /** Returns the graph with this key, and compiles it if it is missing. */
  take(key: string, compile: () => Program): Program;
  has(key: string): boolean;
  /** Frees all but the most recently taken graphs. None may be in use. */
  trim(): void;
}

export function programStore(): ProgramStore {
  const programs = new Map<string, Program>();
  return {
    take(key, compile) {
      const program = programs.get(key) ?? compile();
      programs.delete(key);
      programs.set(key, program);
      return program;
    },
    has: (key) => programs.has(key),
    trim() {
      for (const [key, program] of [...programs].slice(0, -MAX_IDLE_PROGRAMS)) {
        program[Symbol.dispose]();
        programs.delete(key);
      }
    },
    [Symbol.dispose]() {
      programs.forEach((program) => program[Symbol.dispose]());
      programs.clear();
    },
  };
}
