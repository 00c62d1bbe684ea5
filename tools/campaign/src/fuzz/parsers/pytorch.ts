import { mutateBytes } from '../byte-mutations.ts';
import type { FuzzedParser } from '../fuzzed-parser.ts';
import { hex, named, text, u32 } from '../pickle-writer.ts';
import type { Random } from '../../random.ts';
import { mutateZip } from '../zip-mutations.ts';
import { zip, type ZipEntry } from '../zip-writer.ts';
import { fuzzedWeights } from './weights-file.ts';

export const pytorchParser: FuzzedParser = fuzzedWeights({
  name: 'pytorch',
  reads: 'weights as torch.save writes them: a pickle and storages',
  sources: ['read-pytorch', 'state-dict', 'torch-archive', 'torch-file', 'torch-names', 'torch-pickles'].map(
    (name) => `pytorch/${name}.js`,
  ),
  firstBytes: /not in a known weights format|central directory|without data\.pkl/,
  open: () => Promise.resolve(fileOf),
});

const STORAGES = [Buffer.alloc(24, 0x3f), Buffer.alloc(8, 0x3f)] as const;

/** Returns a `torch.save` file in the ZIP format of PyTorch 1.6, or in the legacy format. */
function fileOf(random: Random): Buffer {
  const integer = pickleOf(random);
  const pickle = random.isTrue(0.5) ? mutateBytes(integer, random) : integer;
  return random.isTrue(0.5) ? archiveOf(pickle, random) : picklesOf(pickle, random);
}

/**
 * Writes the legacy format: a magic number, the version, system information, the value, its storage keys, and each
 * storage's length and values.
 */
function picklesOf(pickle: Buffer, random: Random): Buffer {
  const machine = Buffer.concat([hex('7d'), utf8('little_endian'), hex('8873')]);
  const keys = Buffer.concat([hex('5d28'), utf8('0'), utf8('1'), hex('65')]);
  const behind = [
    ...[integer(1001), machine].map(pickled),
    pickle,
    pickled(keys),
    ...STORAGES.flatMap((bytes) => [u32(bytes.length / 4), u32(0), bytes]),
  ];
  const rest = Buffer.concat(behind);
  return Buffer.concat([
    pickled(hex('8a0a6cfc9c46f9206aa85019')),
    random.isTrue(0.4) ? mutateBytes(rest, random) : rest,
  ]);
}

function pickled(value: Buffer): Buffer {
  return Buffer.concat([hex('8002'), value, hex('2e')]);
}

function archiveOf(pickle: Buffer, random: Random): Buffer {
  const entries: readonly ZipEntry[] = [
    { name: 'archive/data.pkl', data: pickle },
    { name: 'archive/byteorder', data: Buffer.from('little') },
    { name: 'archive/data/0', data: STORAGES[0] },
    { name: 'archive/data/1', data: STORAGES[1] },
    { name: 'archive/version', data: Buffer.from('3\n') },
  ];
  return random.isTrue(0.4) ? mutateZip(entries, random) : zip(entries);
}

const KINDS = ['FloatStorage', 'HalfStorage', 'LongStorage', 'BoolStorage', 'QInt8Storage'];

/**
 * Pickles a `state_dict` of two tensors, sometimes inside a checkpoint. Their shapes may disagree with their storages.
 */
function pickleOf(random: Random): Buffer {
  const few = (): number => random.pick([0, 1, 2, 3, 6, 255]);
  const kind = random.isTrue(0.8) ? 'FloatStorage' : random.pick(KINDS);
  const first = random.isTrue(0.6) ? tensor('0', kind, 6, 0, [2, 3], [3, 1]) : tensor('0', kind, few(), few(), [few(), few()], [few(), few()]); // prettier-ignore
  const items = [utf8('conv1.weight'), first, utf8('bn1.bias'), tensor('1', 'FloatStorage', 2, 0, [2], [1])];
  const dictionary = Buffer.concat([EMPTY, hex('28'), ...items, hex('75')]);
  const held = random.isTrue(0.8) ? dictionary : Buffer.concat([hex('7d'), utf8('state_dict'), dictionary, hex('73')]);
  return pickled(held);
}

const EMPTY = Buffer.concat([named('collections', 'OrderedDict'), hex('2952')]);

/** Pickles a call of `_rebuild_tensor_v2` on a persistent ID. */
function tensor(
  key: string,
  kind: string,
  stored: number,
  offset: number,
  shape: readonly number[],
  strides: readonly number[],
): Buffer {
  const id = [hex('28'), utf8('storage'), named('torch', kind), utf8(key), utf8('cpu'), integer(stored), hex('7451')];
  const tuple = (values: readonly number[]): Buffer => Buffer.concat([hex('28'), ...values.map(integer), hex('74')]);
  const given = [...id, integer(offset), tuple(shape), tuple(strides), hex('89'), EMPTY];
  return Buffer.concat([named('torch._utils', '_rebuild_tensor_v2'), hex('28'), ...given, hex('7452')]);
}

function utf8(value: string): Buffer {
  return text(Buffer.from(value));
}

/** Pickles an integer with the opcode `BININT`. */
function integer(value: number): Buffer {
  return Buffer.concat([hex('4a'), u32(value)]);
}
