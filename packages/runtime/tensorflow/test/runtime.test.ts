import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { naming } from '@circlet/testing/matchers';
import { describe, expect, it } from 'vitest';
import { findSymbol } from '../src/c-api/log-level.ts';
import { filterLogLines } from '../src/c-api/quiet-stderr.ts';
import { checkSessionOptions, encodeConfigProto } from '../src/config-proto.ts';

describe('encodeConfigProto', () => {
  // The bytes by hand from config.proto's field numbers and the protobuf encoding.
  const AS_NEEDED = '3202' + '2001';
  // Layout, memory and loop optimiser off, one iteration, no implementation selector, no TFG optimiser.
  const REWRITER = '5210' + '520e' + '0802' + '2001' + '4802' + '6001' + 'b00102' + '800201';
  it.each([
    ['nothing', {}, AS_NEEDED, ''],
    ['threads', { intraOpThreads: 2, interOpThreads: 300 }, '1002' + '28ac02' + AS_NEEDED, ''],
    ['half of the GPU', { gpuMemoryFraction: 0.5 }, '320b' + '09000000000000e03f' + '2001', ''],
    ['it at once', { gpuMemoryFraction: 0.5, gpuMemoryGrowth: false }, '3209' + '09000000000000e03f', ''],
    ['XLA', { xla: true }, AS_NEEDED, '5204' + '1a02' + '2801'],
    ['what is off', { gpuMemoryGrowth: false, xla: false }, '', ''],
  ])('encodes %s', (_, options, before, behind) => {
    expect(Buffer.from(encodeConfigProto(options)).toString('hex')).toBe(before + REWRITER + behind);
  });

  it('refuses options outside their range, all in one message', () => {
    expect(() => checkSessionOptions({ intraOpThreads: -1, interOpThreads: 1.5, gpuMemoryFraction: 1.2 })).toThrow(
      expect.objectContaining({
        code: 'CIRCLET_TENSORFLOW_OPTIONS',
        problems: [naming('intraOpThreads', -1), naming('interOpThreads', 1.5), naming('gpuMemoryFraction', 1.2)],
      }),
    );
    expect(() => checkSessionOptions({ intraOpThreads: 0, gpuMemoryFraction: 1 })).not.toThrow();
  });
});

describe('filterLogLines', () => {
  const log = [
    'WARNING: All log messages before absl::InitializeLog() is called are written to STDERR\n',
    'I0000 00:00:1795464123.756620   10311 port.cc:153] oneDNN custom operations are on.\n',
    'W0000 00:00:1795464123.756620   10311 x.cc:1] a warning\n',
    '2026-11-23 20:04:08.123456: E external/local_xla/y.cc:2] an error\n',
    'Illustration: a line of somebody else\n',
    'the last one, unfinished',
  ];
  it.each([
    [1, [2, 3, 4, 5]],
    [2, [3, 4, 5]],
    [3, [4, 5]],
  ] as const)('keeps at level %d what is above it, and what is not a log line', (level, kept) => {
    expect(filterLogLines(log.join(''), level)).toBe(kept.map((index) => log[index]).join(''));
  });
});

it('finds a symbol by its suffix in a file that is larger than the read buffer', () => {
  const folder = mkdtempSync(join(tmpdir(), 'circlet-test-'));
  const file = join(folder, 'library');
  const name = '_ZN4absl12lts_2023080214SetMinLogLevelE';
  // The name lies across the border of two reads of 4 MiB.
  const bytes = Buffer.alloc(9 * 2 ** 20, 'x');
  bytes.write(`\0${name}\0`, 4 * 2 ** 20 - 12, 'latin1');
  writeFileSync(file, bytes);
  expect(findSymbol(file, '14SetMinLogLevelE')).toBe(name);
  expect(findSymbol(file, '14NoSuchSymbolE')).toBe(null);
  rmSync(folder, { recursive: true });
});
