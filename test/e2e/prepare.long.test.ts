import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { openDataset } from '@circlet/data';
import { expect, it } from 'vitest';
import { writeImageFolder } from './support/images.ts';
import { temporaryPlace } from './support/place.ts';
import { circlet, circletInTerminal } from './support/program.ts';
import { screenOf } from './support/screen.ts';

/** Of one class, so many that Ctrl-C comes before the last. */
const IMAGES_PER_CLASS = 2_000;

it('circlet prepare resumes after an interruption and reports what it wrote', async () => {
  using place = temporaryPlace();
  const photos = writeImageFolder(join(place.path, 'photos'), { classes: 2, imagesPerClass: IMAGES_PER_CLASS });
  writeFileSync(join(photos, 'class-01/broken.png'), 'no image');
  writeFileSync(join(photos, 'class-01/twice.pgm'), readFileSync(join(photos, 'class-00/0.pgm')));
  const args = ['prepare', '--data=photos', '--out=set', '--kind=folder', '--pixels=8,4,1', '--fit=cover'];
  const options = { cwd: place.path };
  {
    await using program = circletInTerminal(args, 80, options);
    await program.printed(/░ {2}[1-9].*4,002/);
    program.type('\x03');
    const { code, stdout } = await program.ended;
    expect(code).toBe(130);
    // The progress bar is erased, and the shell's prompt gets a line of its own.
    expect(screenOf(stdout, 80).slice(-2)).toEqual([expect.stringMatching(/^[^█░]+$/), '']);
  }
  await using program = circlet([...args, '--json'], options);
  const { code, stdout, stderr } = await program.ended;
  expect(code).toBe(0);
  // The first line says how many images the interrupted command had done.
  const numDone = Number(/\d[\d,]*/.exec(stderr)?.[0].replaceAll(',', ''));
  expect(numDone).toBeGreaterThan(0);
  expect(numDone).toBeLessThan(4_002);
  expect(stdout).toContain('broken.jsonl');

  await using made = await openDataset(join(place.path, 'set'));
  const { fingerprint } = made;
  const counts = { classes: 2, images: 4_001, broken: 1, shards: 1 };
  expect(JSON.parse(stdout.trimEnd().split('\n').at(-1) ?? '')).toMatchObject({
    name: 'photos',
    ...counts,
    fingerprint,
  });
  expect(made.items).toHaveLength(4_001);
});

it('circlet prepare names all flags that are wrong', async () => {
  using place = temporaryPlace();
  const flags = ['--kind=photos', '--kernel=nearest', '--fit=inside', '--shard-megabytes=0', '--pixels=112'];
  await using program = circlet(['prepare', '--data=photos', '--out=set', ...flags], { cwd: place.path });
  const { code, stdout, stderr } = await program.ended;
  expect([code, stdout]).toEqual([2, '']);
  const named = stderr.trimEnd().split('\n');
  expect(named).toEqual(flags.map((flag): unknown => expect.stringMatching(flag.replace('=', '.*'))));
});
