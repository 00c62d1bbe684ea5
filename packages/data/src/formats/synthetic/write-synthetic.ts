import { mkdir, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { loadSharp } from '../../image/sharp.ts';
import { type Known, warnOfUnknown } from '../../known-options.ts';
import { LAYOUTS, type SyntheticImage, type SyntheticKind, type SyntheticSize } from './layouts.ts';

/** Writes a synthetic data set in the layout of a published one, so that its recipe can be tried without the real data. */
export async function writeSynthetic(folder: string, kind: SyntheticKind, size: SyntheticSize): Promise<void> {
  warnOfUnknown('writeSynthetic', size, {
    train: true,
    unseen: true,
    imagesPerClass: true,
  } satisfies Known<SyntheticSize>);
  const files = await LAYOUTS[kind](size, drawPattern);
  for (const [path, contents] of Object.entries(files)) {
    await mkdir(dirname(join(folder, path)), { recursive: true });
    await writeFile(join(folder, path), contents);
  }
}

/** Draws a grey JPEG of waves. The class determines their frequency, and the image number their shift. */
async function drawPattern({ height, width, classNumber, imageNumber }: SyntheticImage): Promise<Buffer> {
  const pixels = Uint8Array.from({ length: height * width }, (_, p) => {
    const [x, y] = [(p % width) + imageNumber, Math.floor(p / width)];
    return 128 + 100 * Math.sin((x * (classNumber + 1)) / 5) * Math.cos((y * (classNumber + 2)) / 7);
  });
  return await loadSharp()(pixels, { raw: { height, width, channels: 1 } })
    .jpeg()
    .toBuffer();
}
