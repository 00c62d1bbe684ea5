// Recognises things in photos, and learns those that it does not know. Run it with:
//   node examples/recognise.mjs a.jpg b.jpg
import { createInterface } from 'node:readline';
import { loadModel, openIndex } from 'circlet';

const model = await loadModel(process.env.MODEL ?? 'runs/latest');
// The folder is created on first use, and keeps what has been enrolled.
const index = await openIndex('products', { model });
const terminal = createInterface({ input: process.stdin });
const answers = terminal[Symbol.asyncIterator]();

for (const photo of process.argv.slice(2)) {
  try {
    const { label, similarity, faces } = await index.identify(photo);
    if (faces?.length === 0) {
      console.log(`${photo}: no face`);
      continue;
    }
    if (label !== null) {
      console.log(`${photo}: ${label} (similarity ${similarity.toFixed(2)})`);
      continue;
    }
    console.log(`${photo}: unknown. Type its name, or press Enter to skip it.`);
    const name = (await answers.next()).value?.trim();
    if (name) {
      const id = await index.add(photo, { label: name, keepImage: true });
      console.log(`Enrolled ${name} as item ${id}.`);
    }
  } catch (error) {
    // A file that cannot be read fails only its own call.
    console.error(error.message);
    process.exitCode = 1;
  }
}

terminal.close();
await index.close();
await model.close();
