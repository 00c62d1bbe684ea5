import { createHash, randomUUID } from 'node:crypto';
import { accessSync, constants, existsSync, linkSync, readFileSync, writeFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { dirname, join } from 'node:path';
import { cacheFolder } from '@circlet/common';
import { makeFolder, tryRemove } from '@circlet/common/internal/folders';
import { arithmeticOf } from '../arithmetic.ts';
import type { TfjsBackend } from '../backend/backend-contract.ts';
import { type TracedProgram, traceProgram } from '../compile/traced-program.ts';
import { numElements } from '../dtypes.ts';
import type { ProgramDefinition } from '../engine.ts';
import { RuntimeOptionsError } from '../errors.ts';
import type { Runtime } from '../runtime.ts';
import { tryOr } from '../try-or.ts';
import { isDirectFaster } from './time-algorithms.ts';

/** Below these FLOPs, a graph or a convolution uses Winograd's algorithm, because timing both would not pay off. */
const MIN_PROGRAM_FLOPS = 50e9;
const MIN_CONVOLUTION_FLOPS = 0.5e9;

/** Raise this when an algorithm's speed changes, so that the stored choices are timed again. */
const ALGORITHMS_VERSION = 2;

/**
 * The choice for each convolution that this process trains, whatever the number of images. The graphs for other numbers of
 * workers reuse it, because they are traced beside a running step or during a recovery, where timing would mislead or delay.
 */
const trainingChoices = new Map<string, string | null>();

/**
 * Traces a function into a graph with the faster algorithm, Winograd's or the direct one, for each 3×3 convolution,
 * like `cudnn.benchmark` (docs/contribute/design-notes.md#winograd-convolutions). The choice changes neither the
 * graph's hash nor the order of its collective ops.
 * @throws RuntimeOptionsError if CIRCLET_CONVOLUTIONS has an unknown value, and as `traceProgram` does
 */
export function traceForThisCpu(runtime: Runtime, tfjs: TfjsBackend, definition: ProgramDefinition): TracedProgram {
  const mode = modeOf(runtime);
  // The first trace uses Winograd's algorithm wherever it can, and lists those as `tileableConvolutions`.
  const first = traceProgram(runtime, tfjs, definition);
  const direct = [...first.tileableConvolutions].filter(([key, convolution]) => {
    if (mode !== 'auto') return mode === 'direct';
    // A 3×3 convolution takes 2 · 9 FLOPs for each image, pixel, input channel and output channel.
    const flops = 2 * 9 * numElements(convolution.size);
    if (first.flops < MIN_PROGRAM_FLOPS || flops < MIN_CONVOLUTION_FLOPS) return false;
    const file = join(choicesFolder(runtime), `${key}-${convolution.hasGradients ? 'training' : 'inference'}`);
    const benchmark = (): string => (isDirectFaster(runtime, tfjs, convolution) ? 'direct' : 'winograd');
    if (!convolution.hasGradients) return cachedChoice(file, benchmark) === 'direct';
    const layer = join(dirname(file), convolution.size.slice(1).join('x'));
    if (existsSync(file) || !trainingChoices.has(layer)) trainingChoices.set(layer, cachedChoice(file, benchmark));
    return trainingChoices.get(layer) === 'direct';
  });
  if (direct.length === 0) return first;
  first.graph.delete();
  return traceProgram(runtime, tfjs, definition, { directConvolutions: new Set(direct.map(([key]) => key)), first });
}

function modeOf({ options }: Runtime): string {
  const mode = process.env['CIRCLET_CONVOLUTIONS'] || 'auto';
  if (!['auto', 'winograd', 'direct'].includes(mode)) {
    throw new RuntimeOptionsError([`CIRCLET_CONVOLUTIONS must be auto, winograd or direct, got ${mode}`]);
  }
  // A deterministic run must not depend on timings, because the two algorithms round differently.
  return options.deterministic === true ? 'winograd' : mode;
}

/** Hosts may share a cache, so each CPU model, thread count and version of TensorFlow has a folder of its own. */
function choicesFolder(runtime: Runtime): string {
  const threads = runtime.options.intraOpThreads || availableParallelism();
  const properties = [...arithmeticOf(runtime), threads, ALGORITHMS_VERSION];
  const hash = createHash('sha256').update(properties.join('\n')).digest('hex').slice(0, 12);
  return join(cacheFolder(), 'tensorflow', `convolutions-${hash}`);
}

/**
 * Returns the choice that a file stores, and calls `choose` first if the file is missing. Of several processes, the
 * first to write decides for all. It returns null if the choice cannot be stored, because timing again in every run
 * could pick another algorithm, which rounds differently.
 */
export function cachedChoice(file: string, choose: () => string): string | null {
  if (!existsSync(file)) {
    const isWritable = tryOr(() => {
      makeFolder(dirname(file));
      accessSync(dirname(file), constants.W_OK);
      return true;
    }, false);
    if (!isWritable) return null;
    const [choice, partial] = [choose(), `${file}.${randomUUID()}`];
    tryOr(() => {
      writeFileSync(partial, choice);
      // Unlike a rename, a link never replaces a file.
      linkSync(partial, file);
    }, null);
    tryRemove(partial);
  }
  return tryOr(() => readFileSync(file, 'utf8').trim(), null);
}
