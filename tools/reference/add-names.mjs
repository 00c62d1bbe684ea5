// Adds the workspace's new public names to their list, and never removes one: `npm run names`.
import { writeFileSync } from 'node:fs';
import './typescript-hooks.mjs';

const { listedNames, NAMES_FILE, offeredNames } = await import('./src/names.ts');

const listed = new Set(listedNames());
const added = (await offeredNames()).filter((name) => !listed.has(name));
writeFileSync(NAMES_FILE, `${[...listed, ...added].sort().join('\n')}\n`);
console.log(added.map((name) => `Added ${name}`).join('\n') || 'There is no new public name.');
