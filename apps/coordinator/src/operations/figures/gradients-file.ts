import type { GradientFacts } from '@circlet/report';
import * as z from 'zod';
import { readJsonFile } from '../../cluster/run-folder/json-file.ts';
import { MAX_GRADIENTS_BYTES } from './limits.ts';

/** This file holds the gradients that `circlet figures` plots. A worker, which has TensorFlow, writes it. */
export const GRADIENTS_FILE = 'gradients.json';

/** Reads and validates that file. @throws UsageError */
export function readGradients(path: string): GradientFacts {
  const remedy = 'delete the file to regenerate it';
  return readJsonFile(path, { what: "the losses' gradients", maxBytes: MAX_GRADIENTS_BYTES, schema, remedy });
}

// Each loss has gradients with respect to the positive and the negative similarity. `map` holds them on a grid of the
// two similarities, and `atStates` at the named points that `states` lists.
const number = z.number();
const values = z.object({ positive: z.array(number), negative: z.array(number) });

const schema: z.ZodType<GradientFacts> = z.object({
  format: z.literal(1),
  states: z.array(z.object({ name: z.string(), positive: number, negative: number })),
  losses: z.array(z.object({ name: z.string(), map: values, atStates: values })).min(1),
});
