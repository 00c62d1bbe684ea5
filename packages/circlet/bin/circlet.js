#!/usr/bin/env node
// The `circlet` program. It is plain JavaScript, because npm links it before anything is built.
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';

const root = fileURLToPath(new URL('../../..', import.meta.url));
const installation = existsSync(join(root, 'nx.json')) ? await buildOfClone() : root;
await import(pathToFileURL(join(installation, 'dist/main.js')).href);

async function buildOfClone() {
  try {
    const { currentSnapshot } = await import('../scripts/snapshot.mjs');
    return await currentSnapshot();
  } catch (error) {
    process.stderr.write(
      `${error.message}\nRun 'npm ci' in ${root} if you have not yet, and make sure that you can write there.\n`,
    );
    process.exit(1);
  }
}
