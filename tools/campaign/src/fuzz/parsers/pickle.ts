import { mutateBytes } from '../byte-mutations.ts';
import type { FuzzedParser } from '../fuzzed-parser.ts';
import type { Random } from '../../random.ts';
import { hex, named, text, u32 } from '../pickle-writer.ts';
import { fuzzedFormat } from './data-file.ts';

const PGM = Buffer.from('P5 2 2 255\nabcd');

export const pickleParser: FuzzedParser = fuzzedFormat({
  name: 'pickle',
  reads: 'verification set (.bin): a pickle of images and pairs',
  sources: [
    'formats/pickle/read-pickle.js',
    'formats/pickle/numpy-names.js',
    'formats/pickle/byte-source.js',
    'formats/open-bin.js',
  ],
  kind: 'verification-bin',
  path: 'x.bin',
  firstBytes: /at byte 0:/,
  make(random) {
    const whole = random.isTrue(0.1) ? program(random) : pickleOf(random);
    return random.isTrue(0.6) ? mutateBytes(whole, random) : whole;
  },
});

/** Returns a pickle with two image pairs, in a random one of the supported encodings. */
function pickleOf(random: Random): Buffer {
  const images = Array.from({ length: 4 }, () => random.pick(IMAGES)(PGM));
  const flags = random.pick([
    hex('5d28888965'),
    hex('5d28493031', '0a493030', '0a65'),
    hex('5d284b014b0065'),
    array('b1', Buffer.of(1, 0), '4b02'),
  ]);
  return Buffer.concat([hex('8002'), hex('5d28'), ...images, hex('65'), flags, hex('862e')]);
}

const IMAGES: readonly ((image: Buffer) => Buffer)[] = [
  (image) => Buffer.concat([hex('55'), Buffer.of(image.length), image]),
  (image) => Buffer.concat([hex('54'), u32(image.length), image]),
  (image) => Buffer.concat([hex('42'), u32(image.length), image]),
  (image) => Buffer.concat([named('_codecs', 'encode'), text(image), text(Buffer.from('latin1')), hex('8652')]),
  (image) => array('u1', image, `4b${image.length.toString(16)}`),
];

/** Encodes an array as NumPy pickles it: an empty array is reconstructed and then given its state. */
function array(type: string, data: Buffer, shape: string): Buffer {
  const dtype = Buffer.concat([named('numpy', 'dtype'), text(Buffer.from(type)), hex('4b004b018752')]);
  const empty = [
    named('numpy.core.multiarray', '_reconstruct'),
    named('numpy', 'ndarray'),
    hex('4b0085430162'),
    hex('8752'),
  ];
  const state = [hex('284b01'), hex(`${shape}85`), dtype, hex('89'), hex('42'), u32(data.length), data, hex('7462')];
  return Buffer.concat([...empty, ...state]);
}

/** Returns a random sequence of pickle opcodes, to test how they interact. */
function program(random: Random): Buffer {
  const codes = ['28', '30', '31', '32', '4e', '88', '4b01', '5d', '29', '7d', '74', '85', '86', '87', '61', '65', '73', '75', '7101', '6801', '94', '52', '81', '62', '51', '550161', '8c0161', '8a0201ff', '93', '2e']; // prettier-ignore
  return hex('8004', ...Array.from({ length: random.below(400) }, () => random.pick(codes)), '2e');
}
