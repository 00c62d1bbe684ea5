// This module hook replaces text in the built program while Node loads it, and changes no file. patches.ts sets it up.
import { writeFileSync } from 'node:fs';
import { registerHooks } from 'node:module';

/** @type {{ from: string, to: string, receipt: string }[]} */
const patches = JSON.parse(process.env.TWIN_PATCHES ?? '[]');

registerHooks({ load });

/** @type {import('node:module').LoadHookSync} */
function load(url, context, nextLoad) {
  const loaded = nextLoad(url, context);
  if (loaded.format !== 'module') return loaded;
  let source = Buffer.from(loaded.source).toString();
  for (const { from, to, receipt } of patches) {
    if (!source.includes(from)) continue;
    source = source.replace(from, () => to);
    writeFileSync(receipt, url);
  }
  return { ...loaded, source };
}
