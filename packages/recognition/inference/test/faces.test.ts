import { FACE_TEMPLATE } from '@circlet/data';
import { decodePixels, detectorFileOf, findFaces } from '@circlet/data/faces';
import { tensorflowEngine } from '@circlet/tensorflow';
import { failure } from '@circlet/testing/matchers';
import { testRuntime } from '@circlet/testing/runtime';
import { standInDetector, standInPhoto } from '@circlet/testing/stand-in-detector';
import { detectorNetwork } from '@circlet/weights';
import { expect, it } from 'vitest';
import { faceDetector } from '../src/faces.ts';

it.each([
  ['of any size', {}, null],
  ['that declares a size', { side: 640 }, null],
  ['that takes only one size', { side: 320, isFixed: true }, { height: 320, width: 320 }],
])('runs a detector %s', async (_name, options, fixedSize) => {
  const bytes = standInDetector(options);
  expect(detectorNetwork(bytes).fixedSize).toEqual(fixedSize);
  const detector = faceDetector(detectorFileOf(bytes), tensorflowEngine(testRuntime()), 3);
  const photo = standInPhoto([
    { person: 0, row: 0, column: 0 },
    { person: 1, row: 2, column: 3 },
  ]);
  const faces = await findFaces(await decodePixels(photo), detector, 'all');
  expect(faces.map(({ box }) => box)).toEqual([
    [96, 64, 128, 96],
    [0, 0, 32, 32],
  ]);
  expect(faces[1]?.landmarks).toEqual(FACE_TEMPLATE.map((at) => expect.closeTo((at * 32) / 112, 1.9) as number));
});

it('refuses a file that is not YuNet', () => {
  const other = Buffer.from(Buffer.from(standInDetector()).toString('latin1').replaceAll('kps_', 'key_'), 'latin1');
  for (const bytes of [other, Buffer.from('version https://git-lfs.github.com/spec/v1\n'), Buffer.alloc(0)]) {
    expect(() => detectorNetwork(bytes)).toThrow(failure('CIRCLET_DATA_DETECTOR'));
  }
});
