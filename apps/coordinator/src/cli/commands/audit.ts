import { existsSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { EXIT, readTextFile, styleFor, UsageError } from '@circlet/common';
import { auditLedger, LEDGER_FILE, ledgerOf } from '@circlet/ledger';
import { MAX_RECIPE_BYTES, parseStoredRecipe } from '@circlet/recipe';
import type { Command } from '../command.ts';
import { formatAudit } from '../output/audit-text.ts';
import { localRun } from '../../cluster/storage/download-run.ts';

/** Flags of `audit`, as text. */
export interface AuditFlags {
  readonly json?: boolean;
}

export const command: Command<AuditFlags> = {
  group: 'Look at runs',
  summary: 'Check that every planned sample was trained exactly once',
  description:
    'Checks that the ledger of a run (default: runs/latest) proves that every planned sample was trained exactly once. It names gaps, repeated samples, and unreadable images with their replacements.',
  arguments: '[run]',
  flags: [{ name: 'json', help: 'Print the verdict, the findings and the skipped images as one JSON object' }],
  examples: ['audit runs/latest'],
  run: async (flags, [run = DEFAULT_RUN]) => audit(flags, await localRun(run, { withModel: false })),
};

const DEFAULT_RUN = 'runs/latest';

/** A ledger has the recipe's rule for holding out, but does not say whether the data's own split has replaced it. */
function withoutHoldOutRule(key: string, value: unknown): unknown {
  return key === 'unseenEvery' || key === 'unseenBy' ? undefined : value;
}

/**
 * Checks a run's ledger, its log of the samples trained in each step, and prints the result. It returns 0 if every
 * planned sample was trained exactly once.
 * @throws UsageError, LedgerVersionError
 */
function audit(flags: AuditFlags, run: string): number {
  const folder = resolve(run);
  const recipe = join(folder, 'recipe.yaml');
  const found = ledgerOf(folder);
  if (found === null || !existsSync(recipe)) {
    throw new UsageError(
      `expected a run's folder with ${LEDGER_FILE} and recipe.yaml, ` +
        `found ${found === null ? 'no ledger' : 'no recipe'} in ${run}. Runs are saved in runs/, ` +
        `and the newest with a checkpoint is ${DEFAULT_RUN}`,
    );
  }
  const result = auditLedger(parseStoredRecipe(readTextFile('a recipe', recipe, MAX_RECIPE_BYTES)), found.stored);
  process.stdout.write(
    flags.json === true
      ? `${JSON.stringify({ run: folder, ...result }, withoutHoldOutRule)}\n`
      : `${formatAudit(result, styleFor(process.stdout, process.env))}\n`,
  );
  return result.isProven ? EXIT.OK : EXIT.FAILURE;
}
