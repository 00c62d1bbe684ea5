import { mkdtempSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { readTextFile, styleFor } from '@circlet/common';
import { auditLedger, encodeRecord, NO_CHAIN, readLedger } from '@circlet/ledger';
import { usageError } from '@circlet/testing/matchers';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { readRecipe } from '../src/cluster/settings/effective-recipe.ts';
import { scenariosOf } from '../src/cli/commands/predict.ts';
import { formatAudit } from '../src/cli/output/audit-text.ts';

let folder = '';
beforeEach(() => (folder = mkdtempSync(join(tmpdir(), 'circlet-hostile-'))));
afterEach(() => rmSync(folder, { recursive: true }));

describe('an untrusted file', () => {
  it('that is too large for a recipe or a step profile is not read', () => {
    const path = join(folder, 'large');
    writeFileSync(path, '');
    truncateSync(path, 2 ** 32);
    expect(() => readRecipe(path)).toThrow(usageError(path, 851_968, 2 ** 32));
    const flags = { workers: '2', link: '1Gbps', run: folder, profile: path, workersPerHost: '1', localLink: '1GB/s' };
    const more = { laneRate: 'none', addRate: '1GB/s', lanes: '1', algorithm: 'ring', accumulate: '1' };
    expect(() => scenariosOf({ ...flags, ...more })).toThrow(usageError(path, 2 ** 20, 2 ** 32));
  });

  it('is named in the error when it is a folder', () => {
    expect(() => readTextFile('a schedule', folder, 2 ** 20)).toThrow(usageError('a schedule', folder, 'EISDIR'));
  });

  it('cannot put control characters into the audit of a ledger', () => {
    const first = encodeRecord(NO_CHAIN, { kind: 'ledger', format: 1 });
    const plan = {
      seed: 1,
      sampler: 'shuffled',
      globalBatch: 128,
      unseenEvery: 2,
      unseenBy: 'class',
      dataFingerprint: '\u001b[2J',
    } as const;
    const began = encodeRecord(first.chain, {
      ...{ kind: 'began', run: 1, generation: 1, folder: '\u001b]0;title\u0007', workers: 2, step: 0, position: 0 },
      plan: { ...plan, numImages: 128, stepsPerEpoch: 1, totalSteps: 1 },
    });
    const stored = readLedger('ledger.jsonl', Buffer.from(first.line + began.line));
    const plain = styleFor({ isTTY: false } as never, {});
    const text = formatAudit(auditLedger(readRecipe('emoji-quickstart'), stored), plain);
    expect(text).not.toMatch(/[\u0007\u001b]/);
    expect(text).toContain(String.raw`\u001b]0;title\u0007`);
  });
});
