import { ENVIRONMENT_VARIABLES } from '../../../apps/coordinator/src/cli/environment-variables.ts';
import { ERRORS } from '../../../apps/coordinator/src/error-codes.ts';
import { commandsPage } from './commands.ts';
import { limitsPage } from './limits.ts';
import { code, page, table } from './markdown.ts';
import { metricsPage } from './metrics.ts';
import { recipePage } from './recipe.ts';
import { resumePage } from './resume.ts';

/** The function that renders each page of docs/reference, by file name. */
export const PAGES: Readonly<Record<string, () => string | Promise<string>>> = {
  'commands.md': commandsPage,
  'environment.md': environmentPage,
  'errors.md': errorsPage,
  'limits.md': limitsPage,
  'metrics.md': metricsPage,
  'recipe.md': recipePage,
  'resume.md': resumePage,
};

function environmentPage(): string {
  const rows = Object.entries(ENVIRONMENT_VARIABLES).flatMap(([name, help]) =>
    help === null ? [] : [[code(name), help]],
  );
  return page('Environment variables', code('apps/coordinator/src/cli/environment-variables.ts'), [
    "These are Circlet's own variables. `circlet explain-env` shows what it reads from a scheduler such as Slurm or torchrun.",
    table(['Variable', 'Description'], rows),
  ]);
}

function errorsPage(): string {
  const errors = Object.entries(ERRORS).toSorted(([a], [b]) => (a < b ? -1 : 1));
  return page('Error codes', code('apps/coordinator/src/error-codes.ts'), [
    'Every error has a stable `code`. Match on the code, because the wording of a message may change.',
    ...[...Map.groupBy(errors, ([name]) => name.split('_')[1] ?? '')].flatMap(([area, rows]) => [
      `## ${area}`,
      table(
        ['Code', 'Cause', 'Remedy'],
        rows.map(([name, { cause, remedy }]) => [code(name), cause, remedy]),
      ),
    ]),
  ]);
}
