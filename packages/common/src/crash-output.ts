// Native code prints why it aborts, and then a stack trace that is often longer than anyone would quote.

/** Abseil (for TensorFlow and XLA), LLVM, V8, C++ and `assert` print such a line before they abort. */
const FATAL_LINE = /^(?:F\d{4} |LLVM ERROR|FATAL ERROR|terminate called|\s*what\(\): )|Assertion .* failed/;

/** These are the frames of a native stack trace and their headings, as Abseil, V8 and LLVM print them. */
const NATIVE_STACK = /^\s*(?:@ |#?\d+:? 0x)|^(?:\*{3}|-{3,}) .*stack trace/i;

const MAX_LINES = 20;

/** A fatal line can quote a whole program. */
const MAX_FATAL_LENGTH = 1_000;

/** Collects what a process prints, for the error message if it crashes. */
export interface CrashOutput {
  /** @returns False if the line belongs to a native stack trace, and was left out. */
  add(line: string): boolean;
  /** The line in which native code said why it aborts. */
  readonly fatalLine: string | undefined;
  /** The last twenty lines, after the fatal line if that came earlier. */
  readonly lastLines: readonly string[];
}

export function crashOutput(): CrashOutput {
  const last: string[] = [];
  let fatalLine: string | undefined;
  return {
    add(line) {
      if (NATIVE_STACK.test(line)) return false;
      const isFatal = FATAL_LINE.test(line);
      const kept = isFatal ? line.trim().slice(0, MAX_FATAL_LENGTH) : line;
      if (isFatal) fatalLine = kept;
      last.push(kept);
      if (last.length > MAX_LINES) last.shift();
      return true;
    },
    get fatalLine() {
      return fatalLine;
    },
    get lastLines() {
      return fatalLine === undefined || last.includes(fatalLine) ? [...last] : [fatalLine, ...last];
    },
  };
}
