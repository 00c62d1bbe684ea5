#!/usr/bin/env node
// The `circlet` program. It is plain JavaScript, because npm links it before anything is built.
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { isatty } from 'node:tty';
import { fileURLToPath, pathToFileURL } from 'node:url';

// A build comes before the program's own `resetSignals`, which explains these lines.
const ignore = () => undefined;
process.on('SIGUSR1', ignore).off('SIGUSR1', ignore);
if (!isatty(1) && !isatty(2)) process.on('SIGHUP', ignore);

const root = fileURLToPath(new URL('../../..', import.meta.url));
const installation = existsSync(join(root, 'nx.json')) ? await buildOfClone() : root;
await import(pathToFileURL(join(installation, 'dist/main.js')).href);

async function buildOfClone() {
  await import('../../../tools/nx-plugin/check-node.js');
  try {
    const { snapshotFor } = await import('../scripts/snapshot.mjs');
    return await snapshotFor(process.argv.slice(2));
  } catch (error) {
    process.stderr.write(
      `${error.message}\nRun 'npm ci' in ${root} if you have not yet, and make sure that you can write there.\n`,
    );
    process.exit(1);
  }
}
