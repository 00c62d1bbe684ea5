import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { format, resolveConfig } from 'prettier';
import { recipeJsonSchema } from '../../../packages/recipe/src/json-schema.ts';
import { REFERENCE_FOLDER, ROOT } from './markdown.ts';
import { NX_EXECUTORS_FOLDER, nxExecutorFiles } from './nx-executors.ts';
import { PAGES } from './pages.ts';

for (const [name, render] of Object.entries(PAGES)) writeFileSync(join(REFERENCE_FOLDER, name), await render());

for (const [name, text] of Object.entries(await nxExecutorFiles()))
  writeFileSync(join(NX_EXECUTORS_FOLDER, name), text);

// Editors show the same descriptions from this file.
const filepath = join(ROOT, 'packages/recipe/recipe.schema.json');
const schema = JSON.stringify(recipeJsonSchema(), null, 2);
writeFileSync(filepath, await format(schema, { ...(await resolveConfig(filepath)), filepath }));

// TypeDoc takes several times as long as all of the above.
if (process.argv.includes('--api')) {
  const { writeApi } = await import('./api.ts');
  await writeApi(join(REFERENCE_FOLDER, 'api'));
}
