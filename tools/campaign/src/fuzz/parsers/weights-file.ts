import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { CheckpointError } from '@circlet/checkpoint';
import { readWeights, WeightsError, type WeightsFile } from '@circlet/weights';
import type { Random } from '../../random.ts';
import { type FuzzedParser, assertInvariant } from '../fuzzed-parser.ts';

export interface FuzzedWeights {
  readonly name: string;
  readonly reads: string;
  /** The reader's files, relative to packages/runtime/weights/dist, or to the repository if they begin with a slash. */
  readonly sources: readonly string[];
  /** Matches the error of an input that fails the first checks. */
  readonly firstBytes: RegExp;
  /** Prepares the valid samples and returns the generator of inputs. */
  open(place: string): Promise<(random: Random) => Uint8Array>;
  /** Uses the tensors of a file that was accepted. */
  use?(file: WeightsFile): Promise<void>;
}

/** Creates the fuzz target of a weights format that `circlet import` and `model.initialWeights` read. */
export function fuzzedWeights({ name, reads, sources, firstBytes, open, use }: FuzzedWeights): FuzzedParser {
  return {
    name,
    reads,
    sources: sources.map((source) => (source.startsWith('/') ? source : `/packages/runtime/weights/dist/${source}`)),
    inputs: 10_000,
    // The whole file is read into memory, and each value becomes a float32, even from a single byte.
    limits: { ms: 2_000, arrayBytes: 2 ** 20, arrayPerByte: 16, processBytes: 256 * 2 ** 20 },
    async open(place) {
      const make = await open(place);
      const path = join(place, 'weights');
      return {
        make,
        isPastHeader: (_input, error) => !(error instanceof Error && firstBytes.test(error.message)),
        async feed(input) {
          writeFileSync(path, input);
          const file = await readWeights(path);
          for (const [tensor, { shape, values }] of file.tensors) {
            const length = shape.reduce((product, size) => product * size, 1);
            assertInvariant(length === values.length, `tensor ${tensor} has not the values of its shape`);
          }
          await use?.(file);
        },
        isDocumented: (error) => error instanceof WeightsError || error instanceof CheckpointError,
      };
    },
  };
}
