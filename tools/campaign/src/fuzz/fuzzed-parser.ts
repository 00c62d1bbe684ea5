import type { Random } from '../random.ts';

/** A fuzz target: a parser of untrusted bytes, with a generator of malformed inputs for it. */
export interface FuzzedParser {
  readonly name: string;
  /** The format that it parses, for the report. */
  readonly reads: string;
  /** The path suffixes of the parser's built files, whose coverage is reported. */
  readonly sources: readonly string[];
  /** The number of inputs in a full campaign. */
  readonly inputs: number;
  readonly limits: ParserLimits;
  /** Sets up the target. Parsers of files get an empty folder to work in. */
  open(folder: string): OpenParser | Promise<OpenParser>;
}

/** The resources that a parser may use for one input. Exceeding a limit is a failure. */
export interface ParserLimits {
  /** The CPU time in milliseconds. */
  readonly ms: number;
  /** An input of n bytes may allocate an array of at most `arrayBytes + arrayPerByte · n` bytes. */
  readonly arrayBytes: number;
  readonly arrayPerByte: number;
  /** The process may grow by this many bytes over its size before the first input. */
  readonly processBytes: number;
}

export interface OpenParser {
  /** Returns a mutated valid input, or occasionally an unchanged one. */
  make(random: Random): Uint8Array | Promise<Uint8Array>;
  /**
   * Returns whether an input passed the first checks, such as the magic number, version and length.
   * @param error - The error that rejected the input, or undefined if it was accepted.
   */
  isPastHeader(input: Uint8Array, error: unknown): boolean | Promise<boolean>;
  /**
   * Parses an input. It throws the parser's error, or {@link BrokenPromise} if the input was accepted but violates an
   * invariant.
   */
  feed(input: Uint8Array): void | Promise<void>;
  /** Returns whether an error has one of the parser's documented classes. */
  isDocumented(error: unknown): boolean;
  /** Whether the parser's messages may have one line for each problem. The default is false. */
  readonly hasManyLines?: boolean;
}

/** A parser accepted an input, but its result violates an invariant. */
export class BrokenPromise extends Error {
  constructor(problem: string) {
    super(problem);
    this.name = 'BrokenPromise';
  }
}

export function assertInvariant(condition: boolean, problem: string): void {
  if (!condition) throw new BrokenPromise(problem);
}

/** These limits suit a parser of messages or small files, which needs only a few times the input's size. */
export const SMALL: ParserLimits = { ms: 1_000, arrayBytes: 65_536, arrayPerByte: 4, processBytes: 128 * 2 ** 20 };
