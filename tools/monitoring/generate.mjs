// Writes the Grafana dashboard and the PrometheusRule of tools/deploy: `node tools/monitoring/generate.mjs`.
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { format, resolveConfig } from 'prettier';
import '../reference/typescript-hooks.mjs';

const { generatedFiles } = await import('./src/files.ts');

for (const [name, text] of Object.entries(generatedFiles())) {
  const filepath = join(import.meta.dirname, '../deploy', name);
  await writeFile(filepath, await format(text, { ...(await resolveConfig(filepath)), filepath }));
}
