import { mkdirSync, mkdtempSync, readFileSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { guardFolder } from '@circlet/common/internal/files';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { naming } from '../../../../vitest.matchers.ts';
import { auditLedger } from '../src/audit.ts';
import { keepLedger } from '../src/keep-ledger.ts';
import { ledgerFile, ledgerOf } from '../src/ledger-file.ts';
import type { LedgerRecord } from '../src/record.ts';
import { GLOBAL_BATCH, Job, memoryStore, planned, recipeOf, stored } from './support/ledger.ts';

const recipe = recipeOf(1_000_000);
const beginning = { folder: 'run', workers: 2, generation: 1, step: 0, batches: 0, plan: planned(recipe) };
const kindsOf = (text: string): string[] => stored(text).records.map(({ kind }) => kind);
const trainedIn = (text: string): LedgerRecord[] => stored(text).records.filter(({ kind }) => kind === 'trained');

function kept() {
  const clock = { nowMs: 0 };
  const store = memoryStore();
  const keeper = keepLedger({ store, previous: null, nowMs: () => clock.nowMs });
  return { clock, store, keeper };
}

describe('keepLedger', () => {
  it('merges consecutive steps into one record, and syncs it before a checkpoint', () => {
    const { store, keeper } = kept();
    keeper.begin(beginning);
    for (let step = 0; step < 5; step++) keeper.trained({ step, batch: step });
    expect(kindsOf(store.text)).toEqual(['ledger', 'began']);
    keeper.record();
    expect(trainedIn(store.text)).toMatchObject([{ steps: [0, 5], positions: [0, 20] }]);
  });

  it('records a step once, whichever rank reports it', () => {
    const { store, keeper } = kept();
    keeper.begin(beginning);
    for (const step of [0, 0, 1, 0, 1, 2, 2]) keeper.trained({ step, batch: step });
    keeper.record();
    expect(trainedIn(store.text)).toMatchObject([{ steps: [0, 3] }]);
  });

  it('records only reported steps, without filling gaps', () => {
    const { store, keeper } = kept();
    keeper.begin(beginning);
    for (const step of [0, 1, 3]) keeper.trained({ step, batch: step });
    keeper.record();
    expect(trainedIn(store.text)).toMatchObject([{ steps: [0, 2] }, { steps: [3, 4], positions: [12, 16] }]);
  });

  it('counts a skipped batch in positions and not in steps', () => {
    const { store, keeper } = kept();
    keeper.begin(beginning);
    keeper.trained({ step: 0, batch: 0 });
    keeper.refused({ step: 1, batch: 1, loss: Infinity, gradientNorm: Number.NaN });
    keeper.trained({ step: 1, batch: 2 });
    keeper.end('stopped');
    expect(stored(store.text).records.slice(2)).toMatchObject([
      { kind: 'trained', steps: [0, 1], positions: [0, 4] },
      { kind: 'refused', step: 1, positions: [4, 8], notFinite: ['loss', 'gradient'] },
      { kind: 'trained', steps: [1, 2], positions: [8, 12] },
      { kind: 'ended', how: 'stopped', step: 2, position: 12 },
    ]);
  });

  it('buffers steps for at most ten minutes', () => {
    const { clock, store, keeper } = kept();
    keeper.begin(beginning);
    keeper.trained({ step: 0, batch: 0 });
    clock.nowMs = 599_999;
    keeper.tick();
    expect(trainedIn(store.text)).toEqual([]);
    clock.nowMs = 600_000;
    keeper.tick();
    expect(trainedIn(store.text)).toMatchObject([{ steps: [0, 1] }]);
  });

  it('writes nothing before a generation begins or after the run ends', () => {
    const { store, keeper } = kept();
    keeper.trained({ step: 0, batch: 0 });
    keeper.replaced([{ position: 0, image: 'a', replacement: 'b', reason: '' }]);
    keeper.end('failed');
    expect(store.text).toBe('');
    keeper.begin(beginning);
    keeper.end('failed');
    const before = store.text;
    keeper.trained({ step: 0, batch: 0 });
    keeper.end('complete');
    expect(store.text).toBe(before);
  });

  it('cuts a long reason', () => {
    const { store, keeper } = kept();
    keeper.begin(beginning);
    keeper.replaced([{ position: 0, image: 'a', replacement: 'b', reason: 'x'.repeat(1_000_000) }]);
    expect(store.text.length).toBeLessThan(2_000);
    expect(stored(store.text).damage).toBeNull();
  });

  it('writes under 200 kB for 1,000,000 steps with a checkpoint every 1,000, and the audit of it proves them', () => {
    const { clock, store, keeper } = kept();
    keeper.begin(beginning);
    for (let step = 0; step < 1_000_000; step++) {
      keeper.trained({ step, batch: step });
      clock.nowMs += 100;
      keeper.tick();
      if ((step + 1) % 1_000 === 0) keeper.record();
    }
    keeper.end('complete');
    expect(store.text.length).toBeLessThan(200_000);
    const result = auditLedger(recipe, stored(store.text));
    expect(result).toMatchObject({ isProven: true, trainedPositions: 1_000_000 * GLOBAL_BATCH });
  });
});

describe('ledgerFile', () => {
  let folder = '';
  beforeEach(() => (folder = mkdtempSync(join(tmpdir(), 'circlet-ledger-'))));
  afterEach(() => rmSync(folder, { recursive: true }));

  it('makes no file before there is something to record', () => {
    using store = ledgerFile(folder, Buffer.from('history'), () => undefined);
    store.sync();
    expect(ledgerOf(folder)).not.toBeNull();
    using empty = ledgerFile(join(folder, 'not there'), Buffer.alloc(0), () => undefined);
    empty.sync();
    expect(ledgerOf(join(folder, 'not there'))).toBeNull();
  });

  it('is out of the reach of an earlier coordinator that still has it open', () => {
    const earlier = ledgerFile(folder, Buffer.alloc(0), expect.unreachable);
    earlier.append('one ');
    using store = ledgerFile(folder, Buffer.from('one '), expect.unreachable, true);
    store.append('two ');
    earlier.append('late');
    earlier[Symbol.dispose]();
    store.append('three');
    expect(readFileSync(join(folder, 'ledger.jsonl'), 'utf8')).toBe('one two three');
  });

  it('is written whole after room was made for it', () => {
    let isFull = false;
    const assertMayWrite = () => {
      if (!isFull) return;
      truncateSync(join(folder, 'ledger.jsonl'), 1);
      throw Object.assign(new Error('no room'), { code: 'ENOSPC' });
    };
    using _guard = guardFolder(folder, { assertMayWrite, makeRoom: () => !(isFull = false) });
    using store = ledgerFile(folder, Buffer.alloc(0), expect.unreachable);
    store.append('one ');
    isFull = true;
    store.append('two');
    expect(readFileSync(join(folder, 'ledger.jsonl'), 'utf8')).toBe('one two');
  });

  it('resumes after an earlier release has cut a hole into it, and the audit names the steps in question', () => {
    const job = new Job(recipeOf(12));
    const train = (keeper: ReturnType<Job['begin']>, from: number, to: number) => {
      for (let step = from; step < to; step++) keeper.trained({ step, batch: step });
      keeper.record();
      return job.close().length;
    };
    // The first coordinator wakes and truncates the file to its own length. Its successor writes on at its offset.
    const ownLength = train(job.begin(0, 0), 0, 2);
    const successor = job.begin(2, 2);
    const offset = train(successor, 2, 4);
    train(successor, 4, 8);
    writeFileSync(join(folder, 'ledger.jsonl'), Buffer.from(job.text).fill(0, ownLength, offset));
    const findings = () => auditLedger(recipeOf(12), ledgerOf(folder)!.stored).findings;
    expect(findings()).toMatchObject([
      { kind: 'damaged' },
      { text: naming('damage', 'steps 2 to 11 cannot be proven') },
    ]);

    const { stored: previous, bytes } = ledgerOf(folder)!;
    using store = ledgerFile(folder, bytes.subarray(0, previous.wholeBytes), expect.unreachable, true);
    const resumed = keepLedger({ store, previous, nowMs: () => 0 });
    resumed.begin({ ...beginning, step: 8, batches: 8, plan: planned(recipeOf(12)) });
    train(resumed, 8, 12);
    resumed.end('complete');
    expect(findings().filter(({ kind }) => kind !== 'order')).toMatchObject([
      { kind: 'gap', text: naming('steps 2 to 7 cannot be proven') },
    ]);
  });

  it('warns once while it cannot write, and writes everything once it can', () => {
    const warnings: string[] = [];
    const run = join(folder, 'run');
    using store = ledgerFile(run, Buffer.from('history '), (text) => warnings.push(text));
    store.append('one ');
    store.append('two ');
    store.sync();
    expect(warnings).toEqual([naming(join(run, 'ledger.jsonl'), 'ENOENT')]);
    mkdirSync(run);
    store.append('three');
    store.sync();
    expect(readFileSync(join(run, 'ledger.jsonl'), 'utf8')).toBe('history one two three');
    expect(warnings.length).toBe(1);
  });
});
