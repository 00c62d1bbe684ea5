import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type EmbeddedFace, loadModel, openIndex } from 'circlet';
import sharp, { type Sharp } from 'sharp';
import { readFlags, runBench } from '../command-line.ts';

const USAGE = `Shrinks, blurs and turns one photo of each person. It prints how similar the faces then are, and how many enrolment warns of.

  npx nx run bench:poor-faces --model=runs/faces --people=lfw

  --model=PATH     A face model
  --people=FOLDER  A folder with a folder of photos for each person
  --count=N        Number of people (default 40)
  --skip=N         Number of people to leave out at the start (default 0)
  --only=TEXT      Run only the changes whose name has this text`;

const CHANGES: Readonly<Record<string, (photo: Sharp, width: number) => Sharp>> = {
  none: (photo) => photo,
  ...Object.fromEntries(
    [0.4, 0.3, 0.22].map((scale) => [
      `shrunk to ${scale}`,
      (photo: Sharp, width: number) =>
        photo
          .resize(Math.round(scale * width))
          .blur(0.8)
          .jpeg({ quality: 50 }),
    ]),
  ),
  ...Object.fromEntries([2, 3, 4].map((sigma) => [`blurred by ${sigma}`, (photo: Sharp) => photo.blur(sigma)])),
  ...Object.fromEntries([25, -35, 45].map((angle) => [`turned by ${angle}`, (photo: Sharp) => photo.rotate(angle)])),
};

function parse(args: readonly string[]) {
  const flags = readFlags(args, { texts: ['model', 'people', 'count', 'skip', 'only'], switches: [], usage: USAGE });
  if (flags === null) return null;
  const [source = '', people = '', only = ''] = ['model', 'people', 'only'].map((name) => flags.text(name));
  if (source === '' || people === '') flags.problems.push('Give --model and --people.');
  const [count, [skip = 0]] = [flags.count('count', 40), flags.counts('skip', [0], 0)];
  flags.mustBeRight();
  return { source, people, only, count, skip };
}

await runBench(parse, USAGE, async ({ source, people, only, count, skip }) => {
  const names = readdirSync(people)
    .sort()
    .slice(skip, skip + count);
  const paths = names.map((name) => join(people, name, readdirSync(join(people, name)).sort()[0] as string));
  await using model = await loadModel(source, { threads: 1, maxBatch: 1 });
  const originals: (EmbeddedFace | undefined)[] = [];
  for (const path of paths) originals.push((await model.embedFaces(path))[0]);
  const folder = mkdtempSync(join(tmpdir(), 'circlet-bench-'));
  try {
    await using index = await openIndex(folder, { model });
    for (const [name, change] of Object.entries(CHANGES).filter(([text]) => text.includes(only))) {
      const found: { face: EmbeddedFace; own: number; isPoor: boolean }[] = [];
      for (const [at, path] of paths.entries()) {
        const image = await change(sharp(path), (await sharp(path).metadata()).width).toBuffer();
        const [original, [face]] = [originals[at], name === 'none' ? [originals[at]] : await model.embedFaces(image)];
        if (original === undefined || face === undefined) continue;
        const [item] = await index.enrol([{ image, faces: [face], label: name, keepImage: false }]);
        const isPoor = item?.warnings.some(({ kind }) => kind.endsWith('-face')) === true;
        found.push({ face, own: cosine(face, original), isPoor });
      }
      const strangers = found.flatMap(({ face }, at) => found.slice(0, at).map((other) => cosine(face, other.face)));
      const heights = found.map(({ face: { box } }) => (box[3] as number) - (box[1] as number));
      console.log(
        `${name}: ${found.length} found, ${found.filter(({ isPoor }) => isPoor).length} warned of, ${found.filter(({ own }) => own < 0.9).length} below 0.9 to the original;`,
        `height ${spread(heights)}; sharpness ${spread(found.map(({ face }) => face.sharpness ?? NaN))};`,
        `to the original ${spread(found.map(({ own }) => own))}; between people ${spread(strangers)}`,
      );
    }
  } finally {
    rmSync(folder, { recursive: true });
  }
});

function cosine(a: EmbeddedFace, b: EmbeddedFace): number {
  return a.embedding.reduce((sum, value, at) => sum + value * (b.embedding[at] as number), 0);
}

/** Formats the median, with the 1st and 99th percentiles. */
function spread(values: readonly number[]): string {
  const sorted = values.toSorted((a, b) => a - b);
  const [low, median, high] = [0.01, 0.5, 0.99].map((share) => sorted[Math.floor(share * sorted.length)]?.toFixed(2));
  return `${median} (${low} to ${high})`;
}
