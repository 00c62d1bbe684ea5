import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { onStopSignals, programPath, UsageError } from '@circlet/common';
import { runNode } from '@circlet/common/internal';
import type { GpuTrial } from '@circlet/diagnostics';
import {
  compareVariants,
  type Comparison,
  type runVariant,
  variantFlags,
  variantName,
  type VariantRun,
  withEqualMicroBatches,
} from '@circlet/diagnostics/internal';
import { type Gpu, hasNativeBf16 } from '@circlet/tensorflow/hardware';

/** A training that `doctor --gpus` is to try. */
export interface RecipeTrial {
  /** The user's flags for `launch`. */
  readonly launchFlags: readonly string[];
  /** The recipe that results from them, as YAML. */
  readonly recipe: string;
  readonly runs: string;
  readonly timeoutSeconds: number;
}

/** Returns the recipe that `launch` would train. @throws UsageError with `launch`'s own message */
export function checkedRecipe(launchFlags: readonly string[]): string {
  const args = [programPath('coordinator'), 'launch', '--standalone', '--check', ...launchFlags];
  const answer = runNode(args);
  if (answer === null)
    throw new UsageError('launch gave no answer about these flags. Add --check to them and run launch to see why.');
  if (answer.status !== 0) throw new UsageError(`launch refuses these flags. ${answer.stderr.trim()}`);
  return answer.stdout;
}

/** Trains each variant in turn, because each needs all GPUs. It returns null if the user has interrupted it. */
export async function tryVariants(
  { launchFlags, recipe, runs, timeoutSeconds }: RecipeTrial,
  gpus: readonly Gpu[],
  remedy: GpuTrial['remedy'],
  print: (text: string) => void,
  run: typeof runVariant,
): Promise<Comparison | null> {
  const interruption = new AbortController();
  const onWarning = (text: string): void => print(`  warning: ${text}`);
  const settings = { launchFlags, runs, timeoutSeconds, gpu: gpus[0] ?? null, signal: interruption.signal, onWarning };
  const variants = variantFlags(gpus.length, hasNativeBf16(gpus), recipe, remedy);
  const results: VariantRun[] = [];
  const stopListening = onStopSignals(() => interruption.abort());
  try {
    for (const [index, flags] of variants.entries()) {
      print(`Training variant ${index + 1} of ${variants.length} of the recipe, with ${variantName(flags)}.`);
      results.push(await run(flags, settings));
      if (interruption.signal.aborted) return null;
    }
    const comparable = await withEqualMicroBatches(results, (flags, maxSteps) => {
      print(
        `The comparison needs micro-batches that fit every variant. Repeating the first steps with ${variantName(flags)}.`,
      );
      return run(flags, { ...settings, maxSteps });
    });
    return interruption.signal.aborted ? null : compareVariants(comparable, remedy);
  } finally {
    stopListening();
  }
}

/** Writes what the doctor has printed, the recipe and each variant's steps into a new file, and returns its path. */
export function writeDoctorReport(
  { runs, recipe }: RecipeTrial,
  printed: string,
  comparison: Comparison | null,
): string {
  const fenced = (language: string, lines: readonly string[]): string => ['```' + language, ...lines, '```'].join('\n');
  const variants = (comparison?.variants ?? []).flatMap(({ flags, warnings, steps }) => [
    `## Warnings and steps with ${variantName(flags)}`,
    fenced('text', [...warnings, ...steps.map((step) => JSON.stringify(step))]),
  ]);
  const parts = ['# circlet doctor --gpus', printed, '## Recipe', fenced('yaml', [recipe.trim()]), ...variants];
  const path = join(runs, `doctor-${new Date().toISOString().replaceAll(/[-:]|\..*/g, '')}.md`);
  mkdirSync(runs, { recursive: true });
  writeFileSync(path, `${parts.join('\n\n')}\n`);
  return path;
}
