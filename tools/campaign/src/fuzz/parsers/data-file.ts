import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { DataError, type DatasetKind, openDataset } from '@circlet/data';
import { imageReader } from '@circlet/data/parsers';
import type { FuzzedParser, ParserLimits } from '../fuzzed-parser.ts';
import { assertInvariant } from '../fuzzed-parser.ts';
import { splitParts } from '../parts.ts';
import type { Random } from '../../random.ts';
import { imageProblem } from './image.ts';

/** The largest array of a data reader is a window of 256 KiB, or the table of one column. */
export const SET_LIMITS: ParserLimits = {
  ms: 2_000,
  arrayBytes: 2 ** 20,
  arrayPerByte: 16,
  processBytes: 256 * 2 ** 20,
};

export interface FuzzedFormat {
  readonly name: string;
  readonly reads: string;
  /** The reader's files, relative to packages/data/dist. */
  readonly sources: readonly string[];
  readonly kind: DatasetKind;
  /**
   * The path to open in the working folder, and the files that an input's parts are written to. By default there is
   * only that path.
   */
  readonly path: string;
  readonly files?: readonly string[];
  /** Other files that must exist beside the input. */
  readonly beside?: Readonly<Record<string, Uint8Array>>;
  make(random: Random): Uint8Array;
  /** Matches the error of an input that fails the first checks. */
  readonly firstBytes: RegExp;
}

/** Creates the fuzz target of a data set format, which opens the set and reads its first images. */
export function fuzzedFormat(format: FuzzedFormat): FuzzedParser {
  const { name, reads, sources, kind, path, files = [path], beside = {}, make, firstBytes } = format;
  return {
    name,
    reads,
    sources: sources.map((source) => `/packages/data/dist/${source}`),
    inputs: 10_000,
    limits: SET_LIMITS,
    open(place) {
      const write = (file: string, bytes: Uint8Array): void => {
        mkdirSync(dirname(join(place, file)), { recursive: true });
        writeFileSync(join(place, file), bytes);
      };
      for (const [file, bytes] of Object.entries(beside)) write(file, bytes);
      return {
        make,
        isPastHeader: (_input, error) => !(error instanceof Error && firstBytes.test(error.message)),
        async feed(input) {
          const parts = files.length === 1 ? [input] : splitParts(input);
          files.forEach((file, index) => write(file, parts[index] ?? Buffer.alloc(0)));
          await readSet(join(place, path), kind);
        },
        isDocumented: (error) => error instanceof DataError,
      };
    },
  };
}

/** Opens a data set and reads its first images. A corrupt image must also get a well-formed message. */
export async function readSet(path: string, kind: DatasetKind): Promise<void> {
  await using dataset = await openDataset(path, { kind });
  using reader = imageReader({});
  for (const [index, item] of [...dataset.items].slice(0, 4).entries()) {
    assertInvariant(item.classIndex < dataset.classes.length && item.id.length > 0, 'an image has no class or no name');
    try {
      await reader.stored(dataset.locate(index));
    } catch (error) {
      const problem = imageProblem(error);
      assertInvariant(problem === null, problem ?? '');
    }
  }
}
