// Adds batches of three items to the index in a folder, and prints the ids of each that is acknowledged, or an error's code.
import { writeSync } from 'node:fs';
import { openIndex } from '@circlet/index';

// A write past the limit on file sizes then fails, as on a full disk.
process.on('SIGXFSZ', () => undefined);
const index = await openIndex(process.argv[2]);
const vector = Array.from({ length: index.model.dimension }, (_, at) => at);
try {
  for (;;) writeSync(1, `${(await index.addAll([1, 2, 3].map(() => ({ vector, label: 'a' })))).join(' ')}\n`);
} catch (error) {
  writeSync(2, `${error.code} with ${(await index.search(vector, { k: 10_000 })).length} items`);
}
