import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { CheckpointError } from '@circlet/checkpoint';
import { readWeights, WeightsError, type WeightsFile } from '@circlet/weights';
import type { Random } from '../../random.ts';
import { type FuzzedParser, mustHold } from '../fuzzed-parser.ts';

export interface FuzzedWeights {
  readonly name: string;
  readonly reads: string;
  /** Below packages/weights/dist. */
  readonly sources: readonly string[];
  /** What an input is refused with that has fallen at its first bytes. */
  readonly firstBytes: RegExp;
  /** How inputs are made, once what they are made of is there. */
  open(place: string): Promise<(random: Random) => Uint8Array>;
  /** What is done with the tensors of a file that was taken. */
  use?(file: WeightsFile): Promise<void>;
}

/** A file of another program's weights, as `coordinator:import` and `model.initialWeights` read it. */
export function fuzzedWeights({ name, reads, sources, firstBytes, open, use }: FuzzedWeights): FuzzedParser {
  return {
    name,
    reads,
    sources: sources.map((source) => `/packages/weights/dist/${source}`),
    inputs: 10_000,
    // A file is read into memory as a whole, and each of its tensors becomes float32, from a single byte at times.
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
            mustHold(length === values.length, `tensor ${tensor} has not the values of its shape`);
          }
          await use?.(file);
        },
        isDocumented: (error) => error instanceof WeightsError || error instanceof CheckpointError,
      };
    },
  };
}
