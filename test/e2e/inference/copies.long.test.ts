import { cpSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { patternImage, writeImageFolder } from '../support/images.ts';
import { type Place, temporaryPlace } from '../support/place.ts';
import { lastJson, run } from '../support/runs.ts';

const place: Place = temporaryPlace();
const at = (name: string): string => join(place.path, name);
const evaluate = async (...args: string[]) =>
  lastJson<Record<string, unknown>>(await run(place, ['evaluate', '--model=run', '--json', '--threads=1', ...args]));
let summary: string;

/** Returns a 16×16 pattern at twice its size. */
function enlarged(classNumber: number, imageNumber: number): Buffer {
  const pixels = patternImage(classNumber, imageNumber, 16, 16).subarray(-256);
  const doubled = Uint8Array.from({ length: 1024 }, (_, p) => pixels[16 * (p >> 6) + ((p & 31) >> 1)] as number);
  return Buffer.concat([Buffer.from('P5 32 32 255\n'), doubled]);
}

beforeAll(async () => {
  writeImageFolder(at('clean'), { classes: 12, imagesPerClass: 4 });
  cpSync(at('clean'), at('dirty'), { recursive: true });
  // The odd classes are held out.
  cpSync(at('dirty/class-01/0.pgm'), at('dirty/class-01/exact.pgm'));
  writeFileSync(at('dirty/class-03/large.pgm'), enlarged(3, 2));
  writeFileSync(at('dirty/class-07/of-class-5.pgm'), enlarged(5, 1));
  writeFileSync(at('dirty/class-09/trained.pgm'), enlarged(2, 3));
  const flags = [`--recipe=${place.recipe({ steps: 2 })}`, '--data=dirty', '--run-dir=run', '--workers=1'];
  summary = await run(place, ['launch', ...flags, '--threads=1']);
});
afterAll(() => place[Symbol.dispose]());

it('gives a run and `evaluate` the scores and the threshold of the data without copies, and says so', async () => {
  const clean = await evaluate('--data=clean');
  const report = JSON.parse(readFileSync(at('run/report.json'), 'utf8')) as Record<string, unknown>;
  const map = expect.closeTo(clean['map'] as number, 6) as number;
  const pairs = { samePairs: 36, differentPairs: 240 };
  expect(report).toMatchObject({ scores: { map }, margins: { scores: { map: expect.any(Number) as number } } });
  expect(report['threshold']).toMatchObject(pairs);
  for (const text of [summary, readFileSync(at('run/report/index.html'), 'utf8')]) {
    expect(text).toContain('4 of the 28 evaluated images');
    expect(text).toMatch(/\d ± \d/);
  }
  // The training images are found in their new place.
  renameSync(at('dirty'), at('moved'));
  expect(await evaluate('--data=moved', '--save-threshold')).toMatchObject({
    ...{ map, images: 24, savedThreshold: pairs },
    copies: { withinClass: 2, acrossClasses: 1, ofTrainingImages: 1, leftOut: 4 },
  });
  expect(await evaluate('--data=moved', '--protocol=verification')).toMatchObject({ numGenuine: 36 });
  expect(await evaluate('--data=moved', '--keep-copies')).toMatchObject({ images: 28, copies: null });
});

it('lists the copies and the wrong labels in `inspect`, with pictures', async () => {
  const flags = ['--model=run', '--sheet=sheet.jpg', '--gallery=labels.html', '--threads=1', '--json'];
  const { copies, duplicates, wrongLabels } = lastJson<{
    copies: unknown[];
    duplicates: { id: string }[][];
    wrongLabels: { checked: number; images: { id: string }[] };
  }>(await run(place, ['inspect', 'moved', '--unseen-every=2', ...flags]));
  expect(copies).toHaveLength(4);
  expect(duplicates.flat().map(({ id }) => id)).toEqual(['class-02/3.pgm', 'class-09/trained.pgm']);
  expect(wrongLabels.checked).toBe(50);
  expect(wrongLabels.images.map(({ id }) => id)).toContain('class-09/trained.pgm');
  expect(readFileSync(at('labels.html'), 'utf8')).toMatch(/trained\.pgm is labelled class-09[^]*data:image\/jpeg/);
});
