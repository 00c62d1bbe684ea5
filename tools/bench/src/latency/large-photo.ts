import { loadModel } from 'circlet';
import sharp from 'sharp';
import { median, row } from '../report.ts';

/** Prints the time of a 12-megapixel photo of 12 people, and that of the small photos which are sent meanwhile. */
export async function timeBesideLargePhoto(folder: string, files: readonly Buffer[], threads: number): Promise<void> {
  const parts = files.slice(0, 12).map(async (file, at) => ({
    input: await sharp(file).resize(1000, 1000).toBuffer(),
    left: 1000 * (at % 4),
    top: 1000 * Math.floor(at / 4),
  }));
  const canvas = sharp({ create: { width: 4000, height: 3000, channels: 3, background: 'gray' } });
  const large = await canvas
    .composite(await Promise.all(parts))
    .jpeg()
    .toBuffer();
  const headings = ['faces', 'large ms', 'small ms', 'slowest'];
  console.log(`${'smallest face'.padEnd(16)}${headings.map((text) => text.padStart(10)).join('')}`);
  for (const minFaceSize of [undefined, 200]) {
    await using model = await loadModel(folder, { threads, ...(minFaceSize && { minFaceSize }) });
    // The first calls compile the graphs.
    const { length: numFaces } = await model.embedFaces(large);
    const largeMs = await msOf(model.embedFaces(large));
    if (minFaceSize !== undefined) {
      console.log(row(minFaceSize, [numFaces, largeMs, null, null]));
      continue;
    }
    await model.embed(files.slice(0, 12));
    const smallMs: number[] = [];
    let isSearching = true;
    const sendSmall = async (): Promise<void> => {
      while (isSearching) smallMs.push(await msOf(model.embed(files[smallMs.length % files.length] as Buffer)));
    };
    await Promise.all([model.embedFaces(large).finally(() => (isSearching = false)), sendSmall()]);
    console.log(row('any', [numFaces, largeMs, median(smallMs), Math.max(...smallMs)]));
  }
}

async function msOf(call: Promise<unknown>): Promise<number> {
  const startMs = performance.now();
  await call;
  return performance.now() - startMs;
}
