import { mkdirSync, renameSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { Pixels } from '@circlet/pixels';
import { temporaryFolder } from '@circlet/testing/folders';
import { failure } from '@circlet/testing/matchers';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { watchDisk } from '../src/core/retry-read.ts';
import { alignedFace, type Detector, type Face, findFaces, withFaces } from '../src/faces/index.ts';
import { alignFace, FACE_TEMPLATE, imageLoader, NO_FACE, openDataset, prepareDataset } from '../src/index.ts';

/** A drawn face is a red disc with a yellow spot above its centre. `roll` is clockwise, in degrees. */
interface Disc {
  readonly x: number;
  readonly y: number;
  readonly radius: number;
  readonly roll?: number;
}

function turned({ x, y, radius, roll = 0 }: Disc, right: number, down: number): [number, number] {
  const [cos, sin] = [Math.cos((roll * Math.PI) / 180), Math.sin((roll * Math.PI) / 180)];
  return [x + radius * (right * cos - down * sin), y + radius * (right * sin + down * cos)];
}

function faceOf(disc: Disc, score = 0.95): Face {
  const { x, y, radius } = disc;
  const offsets = FACE_TEMPLATE.map((at) => at / 56 - 1);
  const landmarks = [0, 2, 4, 6, 8].flatMap((at) => turned(disc, offsets[at] as number, offsets[at + 1] as number));
  return { box: [x - radius, y - radius, x + radius, y + radius], landmarks, score };
}

function drawn(height: number, width: number, discs: readonly Disc[]): Pixels {
  const values = new Uint8Array(height * width * 3);
  const fill = ([x, y]: readonly [number, number], radius: number, channel: number): void => {
    for (let row = Math.ceil(y - radius); row <= y + radius; row++) {
      for (let col = Math.ceil(x - radius); col <= x + radius; col++) {
        if (Math.hypot(col - x, row - y) <= radius) values[3 * (row * width + col) + channel] = 255;
      }
    }
  };
  for (const disc of discs) {
    fill([disc.x, disc.y], disc.radius, 0);
    fill(turned(disc, 0, -0.5), disc.radius / 3, 1);
  }
  return { height, width, channels: 3, values };
}

/** Like YuNet, it misses tiny, huge and strongly tilted faces, and sees a part of the roll only in a large face. */
function discDetector(sha256 = 'a'): Detector & { numCalls: number } {
  const detect = ({ width, values: given }: Pixels): Face[] => {
    const [values, faces] = [given.slice(), [] as Face[]];
    for (let start = 0; start < values.length; start += 3) {
      if ((values[start] as number) < 128) continue;
      const sums = { area: 0, x: 0, y: 0, spot: 0, spotX: 0, spotY: 0 };
      for (const stack = [start / 3]; stack.length > 0;) {
        const pixel = stack.pop() as number;
        if (!((values[3 * pixel] as number) >= 128)) continue;
        const [x, y, green] = [pixel % width, Math.floor(pixel / width), values[3 * pixel + 1] as number];
        values[3 * pixel] = 0;
        sums.area++;
        sums.x += x;
        sums.y += y;
        sums.spot += green;
        sums.spotX += green * x;
        sums.spotY += green * y;
        stack.push(pixel - 1, pixel + 1, pixel - width, pixel + width);
      }
      const [x, y, radius] = [sums.x / sums.area, sums.y / sums.area, Math.sqrt(sums.area / Math.PI)];
      const roll = (Math.atan2(sums.spotX / sums.spot - x, y - sums.spotY / sums.spot) * 180) / Math.PI;
      if (radius < 6 || radius > 170 || !(Math.abs(roll) < 60)) continue;
      faces.push(
        Math.abs(roll) < 30
          ? faceOf({ x, y, radius, roll: radius < 55 ? 0 : 0.6 * roll })
          : faceOf({ x, y, radius }, 0.5),
      );
    }
    return faces;
  };
  return {
    sha256,
    numCalls: 0,
    detect(view) {
      this.numCalls++;
      return Promise.resolve(detect(view));
    },
  };
}

function expectFaces(faces: readonly Face[], discs: readonly Disc[]): void {
  expect(faces).toHaveLength(discs.length);
  discs.forEach((disc, index) => {
    const errors = faceOf(disc).landmarks.map((at, axis) => Math.abs(at - (faces[index]?.landmarks[axis] as number)));
    expect(Math.max(...errors) / disc.radius).toBeLessThan(0.06);
  });
}

describe('findFaces', () => {
  it.each([25, 50, -90, 135, 180])('finds a face with a roll of %i degrees', async (roll) => {
    const disc = { x: 80, y: 50, radius: 30, roll };
    expectFaces(await findFaces(drawn(100, 120, [disc]), discDetector(), 'main'), [disc]);
  });

  it('finds small and tilted faces in a large photo, also where two tiles meet', async () => {
    const discs = [
      { x: 300, y: 300, radius: 90 },
      { x: 636, y: 500, radius: 12 },
      { x: 1400, y: 100, radius: 11, roll: 45 },
    ];
    const photo = drawn(640, 1600, discs);
    const all = await findFaces(photo, discDetector(), 'all');
    expectFaces(all, discs);
    expect(await findFaces(photo, discDetector(), 'main')).toEqual(all.slice(0, 1));
    expectFaces(await findFaces(drawn(640, 1600, discs.slice(2)), discDetector(), 'main'), discs.slice(2));
  });

  it('neither seeks nor returns the faces below a stated size', async () => {
    const discs = [
      { x: 300, y: 300, radius: 90 },
      { x: 900, y: 200, radius: 40 },
      { x: 636, y: 500, radius: 25 },
    ];
    const [photo, all, large] = [drawn(640, 1600, discs), discDetector(), discDetector()];
    const faces = await findFaces(photo, all, 'all');
    expectFaces(faces, discs);
    expect(await findFaces(photo, large, 'all', 75)).toEqual(faces.slice(0, 2));
    expect(large.numCalls).toBeLessThan(all.numCalls - 2);
  });

  it('counts a bystander without a close-up where only the main face is wanted', async () => {
    const discs = [
      { x: 128, y: 128, radius: 60 },
      { x: 30, y: 226, radius: 20 },
    ];
    const detector = discDetector();
    expectFaces(await findFaces(drawn(256, 256, discs), detector, 'main'), discs);
    expect(detector.numCalls).toBe(1);
  });

  it('takes a face that fills the photo before a small one', async () => {
    const discs = [
      { x: 200, y: 200, radius: 190 },
      { x: 470, y: 30, radius: 25 },
    ];
    expectFaces(await findFaces(drawn(400, 500, discs), discDetector(), 'main'), discs);
  });

  it('prefers a central face to a slightly larger one at the edge', async () => {
    const discs = [
      { x: 125, y: 60, radius: 30 },
      { x: 40, y: 60, radius: 36 },
    ];
    expectFaces(await findFaces(drawn(120, 250, discs), discDetector(), 'all'), discs);
  });

  it("gives the file's coordinates for a photo that was decoded at half its size", async () => {
    const photo = { ...drawn(100, 100, [{ x: 50, y: 40, radius: 30 }]), scale: 0.5 };
    expectFaces(await findFaces(photo, discDetector(), 'main'), [{ x: 100, y: 80, radius: 60 }]);
  });
});

describe('alignedFace', () => {
  it.each([112, 96])("equals InsightFace's alignment at a width of %i", (width) => {
    const disc = { x: 60, y: 70, radius: 50, roll: 15 };
    const [photo, { landmarks }] = [drawn(128, 128, [disc]), faceOf(disc)];
    const { values } = alignedFace(photo, landmarks, { height: 112, width, channels: 3 });
    expect(Buffer.from(values).equals(alignFace(photo, landmarks, 112, width).values)).toBe(true);
  });

  it('averages the fine detail of a large face', () => {
    const values = Uint8Array.from({ length: 448 * 448 }, (_, pixel) => 254 * (pixel % 2));
    const stripes = { height: 448, width: 448, channels: 1, values } as const;
    const landmarks = FACE_TEMPLATE.map((at) => 4 * at);
    expect(alignedFace(stripes, landmarks, { height: 112, width: 112, channels: 1 }).values[56 * 112 + 56]).toBe(127);
  });
});

describe('withFaces', () => {
  const SHAPE = { height: 28, width: 28, channels: 3 } as const;
  const face = (x: number, radius = 20): Disc => ({ x, y: 32, radius });

  async function photos(folder: string, discsByName: Readonly<Record<string, readonly Disc[] | 'corrupt'>>) {
    for (const [name, discs] of Object.entries(discsByName)) {
      const path = join(folder, 'photos', name);
      mkdirSync(dirname(path), { recursive: true });
      const values = discs === 'corrupt' ? Buffer.alloc(0) : drawn(64, 128, discs).values;
      writeFileSync(path, Buffer.concat([Buffer.from('P6 128 64 255\n'), values]));
    }
    return await openDataset(join(folder, 'photos'));
  }

  it('detects once for each content and detector, also in two ranks at once', async () => {
    await using folder = await temporaryFolder();
    const named = Object.fromEntries(Array.from({ length: 40 }, (_, at) => [`a/${at}.ppm`, [face(30 + at)]]));
    const [dataset, cacheDir] = [await photos(folder.path, named), join(folder.path, 'cache')];
    const ranks = [discDetector(), discDetector()];
    const [first, second] = await Promise.all(ranks.map((detector) => withFaces(dataset, { detector, cacheDir })));
    // Each photo takes one view of the whole, and one close-up.
    expect(ranks.reduce((sum, { numCalls }) => sum + numCalls, 0)).toBe(2 * 40);
    for (const item of dataset.items.keys()) expect(second?.dataset.locate(item)).toEqual(first?.dataset.locate(item));

    renameSync(join(folder.path, 'photos/a/0.ppm'), join(folder.path, 'photos/a/renamed.ppm'));
    const changed = await photos(folder.path, { 'a/1.ppm': [face(99)] });
    const [same, other] = [discDetector(), discDetector('b')];
    for (const detector of [same, other]) await withFaces(changed, { detector, cacheDir });
    expect([same.numCalls, other.numCalls]).toEqual([2, 2 * 40]);
  });

  it('lists doubtful photos, and never loads one without a face, whatever the limit of corrupt ones', async () => {
    await using folder = await temporaryFolder();
    const dataset = await photos(folder.path, {
      'a/corrupt.ppm': 'corrupt',
      'a/none.ppm': [],
      'a/one.ppm': [face(40)],
      'a/two.ppm': [face(15, 10), face(80)],
    });
    const found = await withFaces(dataset, { detector: discDetector(), cacheDir: join(folder.path, 'cache') });
    expect(found.doubtful).toEqual([
      { image: 'a/none.ppm', faces: 0 },
      { image: 'a/two.ppm', faces: 2 },
    ]);
    await using loader = imageLoader(found.dataset, { shape: SHAPE, seed: 1, maxBroken: 1 });
    const { items, images } = await loader.load({ items: Int32Array.of(0, 1, 2, 3), augment: null });
    expect(Math.min(...items)).toBe(2);
    expect(loader.skipped.map(({ reason }) => reason === NO_FACE)).toEqual([false, true]);
    const expected = alignedFace(drawn(64, 128, [face(40)]), faceOf(face(40)).landmarks, SHAPE).values;
    const errors = images.subarray(-expected.length).map((value, at) => Math.abs(value - (expected[at] as number)));
    expect(Math.max(...errors)).toBeLessThan(20);

    const prepared = join(folder.path, 'prepared');
    const manifest = await prepareDataset(found.dataset, { folder: prepared, pixels: SHAPE, detectorSha256: 'a' });
    expect(manifest).toMatchObject({ images: 2, broken: 2, faces: true });
    const detector = discDetector();
    const again = await withFaces(await openDataset(prepared), { detector, cacheDir: join(folder.path, 'cache') });
    expect([again.dataset.locate(0).face, detector.numCalls]).toEqual(['aligned', 0]);
  });

  it('finds the face in a photo that the disk gives back before the search ends', async () => {
    await using folder = await temporaryFolder();
    const dataset = await photos(folder.path, { 'a/one.ppm': [face(40)], 'a/two.ppm': [face(50)] });
    const { path } = dataset.locate(1);
    renameSync(path, `${path}.away`);
    using _watch = watchDisk({ warn: (text) => text.startsWith('Skipped') && renameSync(`${path}.away`, path) });
    const found = await withFaces(dataset, { detector: discDetector(), cacheDir: join(folder.path, 'cache') });
    expect(found.dataset.locate(1).face).toHaveLength(10);
  });

  it('searches a photo again that the disk gives back only later', async () => {
    await using folder = await temporaryFolder();
    const dataset = await photos(folder.path, { 'a/one.ppm': [face(40)], 'a/two.ppm': [face(50)] });
    const { path } = dataset.locate(1);
    renameSync(path, `${path}.away`);
    vi.stubEnv('CIRCLET_DISK_RETRY_SECONDS', '0');
    onTestFinished(() => void vi.unstubAllEnvs());
    using _watch = watchDisk({ warn: vi.fn() });
    const found = await withFaces(dataset, { detector: discDetector(), cacheDir: join(folder.path, 'cache') });
    expect([await found.searchAgain?.(), found.dataset.locate(1).face?.length]).toEqual([false, 0]);
    renameSync(`${path}.away`, path);
    expect([await found.searchAgain?.(), found.dataset.locate(1).face?.length]).toEqual([true, 10]);
  });

  it('refuses data without any face, and works without a cache', async () => {
    await using folder = await temporaryFolder();
    const options = { detector: discDetector(), cacheDir: join(folder.path, 'photos/a/none.ppm') };
    const faceless = await photos(folder.path, { 'a/none.ppm': [] });
    await expect(withFaces(faceless, options)).rejects.toThrow(failure('CIRCLET_DATA_IMAGE_NO_FACE'));
    const { dataset, warnings } = await withFaces(await photos(folder.path, { 'a/one.ppm': [face(40)] }), options);
    expect([dataset.locate(1).face?.length, warnings.length]).toEqual([10, 2]);
  });
});
