import fs, { mkdirSync, mkdtempSync, readFileSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { UsageError } from '@circlet/common';
import { guardFolder } from '@circlet/common/internal/files';
import { Job, planned, recipeOf } from '@circlet/testing/ledger';
import { naming, usageError } from '@circlet/testing/matchers';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { auditLedger } from '../src/audit.ts';
import { keepLedger } from '../src/keep-ledger.ts';
import { ledgerFile, ledgerOf } from '../src/ledger-file.ts';

describe('ledgerFile', () => {
  let folder = '';
  beforeEach(() => (folder = mkdtempSync(join(tmpdir(), 'circlet-ledger-'))));
  afterEach(() => rmSync(folder, { recursive: true }));

  it('makes no file before there is something to record', async () => {
    await using store = ledgerFile(folder, Buffer.from('history'), () => undefined);
    await store.sync();
    expect(ledgerOf(folder)).not.toBeNull();
    await using empty = ledgerFile(join(folder, 'not there'), Buffer.alloc(0), () => undefined);
    await empty.sync();
    expect(ledgerOf(join(folder, 'not there'))).toBeNull();
  });

  it('is out of the reach of an earlier coordinator that still has it open', async () => {
    const earlier = ledgerFile(folder, Buffer.alloc(0), expect.unreachable);
    earlier.append('one ');
    await earlier.sync();
    await using store = ledgerFile(folder, Buffer.from('one '), expect.unreachable, true);
    store.append('two ');
    await store.sync();
    earlier.append('late');
    await earlier[Symbol.asyncDispose]();
    store.append('three');
    await store.sync();
    expect(readFileSync(join(folder, 'ledger.jsonl'), 'utf8')).toBe('one two three');
  });

  it('is written whole after room was made for it', async () => {
    let isFull = false;
    const assertMayWrite = () => {
      if (!isFull) return;
      truncateSync(join(folder, 'ledger.jsonl'), 1);
      throw Object.assign(new Error('no room'), { code: 'ENOSPC' });
    };
    using _guard = guardFolder(folder, { assertMayWrite, makeRoom: () => !(isFull = false) });
    await using store = ledgerFile(folder, Buffer.alloc(0), expect.unreachable);
    store.append('one ');
    await store.sync();
    isFull = true;
    store.append('two');
    await store.sync();
    expect(readFileSync(join(folder, 'ledger.jsonl'), 'utf8')).toBe('one two');
  });

  it('resumes after an earlier release has cut a hole into it, and the audit names the steps in question', async () => {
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
    await using store = ledgerFile(folder, bytes.subarray(0, previous.wholeBytes), expect.unreachable, true);
    const resumed = keepLedger({ store, previous, nowMs: () => 0 });
    resumed.begin({ folder: 'run', workers: 2, generation: 1, step: 8, batches: 8, plan: planned(recipeOf(12)) });
    train(resumed, 8, 12);
    resumed.end('complete');
    await store.sync();
    expect(findings().filter(({ kind }) => kind !== 'order')).toMatchObject([
      { kind: 'gap', text: naming('steps 2 to 7 cannot be proven') },
    ]);
  });

  it('warns once while it cannot write, and writes everything once it can', async () => {
    const warnings: string[] = [];
    const run = join(folder, 'run');
    await using store = ledgerFile(run, Buffer.from('history '), (text) => warnings.push(text));
    store.append('one ');
    store.append('two ');
    await store.sync();
    expect(warnings).toEqual([naming(join(run, 'ledger.jsonl'), 'ENOENT')]);
    mkdirSync(run);
    store.append('three');
    await store.sync();
    expect(readFileSync(join(run, 'ledger.jsonl'), 'utf8')).toBe('history one two three');
    expect(warnings.length).toBe(1);
  });

  it('warns again of a second outage, but never of a fence, which ends the job', async () => {
    let fault: Error | null = null;
    const warnings: string[] = [];
    using _guard = guardFolder(folder, {
      assertMayWrite() {
        if (fault !== null) throw fault;
      },
    });
    await using store = ledgerFile(folder, Buffer.alloc(0), (text) => warnings.push(text));
    for (fault of [new Error('first'), null, new UsageError('fenced'), null, new Error('second'), null]) {
      store.append('x');
      await store.sync();
    }
    expect(warnings).toEqual([naming('first'), naming('second')]);
    expect(readFileSync(join(folder, 'ledger.jsonl'), 'utf8')).toBe('xxxxxx');
  });

  it("leaves a killed coordinator's file alone until there is something to add", async () => {
    writeFileSync(join(folder, 'ledger.jsonl'), 'one tor');
    await using store = ledgerFile(folder, Buffer.from('one '), expect.unreachable, true);
    await store.sync();
    expect(readFileSync(join(folder, 'ledger.jsonl'), 'utf8')).toBe('one tor');
  });

  it('flushes what it appends, and only if it has grown', async () => {
    const store = ledgerFile(folder, Buffer.alloc(0), expect.unreachable);
    store.append('one ');
    await store.sync();
    using fsync = await spyOnFsync();
    await store.sync();
    store.append('two');
    store.append('three');
    await store[Symbol.asyncDispose]();
    expect(fsync.mock.contexts).toMatchObject([{ fd: -1 }]);
  });

  it('is written anew after a failed sync, which may have lost any of its records', async () => {
    const warnings: string[] = [];
    const store = ledgerFile(folder, Buffer.alloc(0), (text) => warnings.push(text));
    store.append('one ');
    await store.sync();
    using fsync = await spyOnFsync();
    fsync.mockImplementationOnce(() => {
      truncateSync(join(folder, 'ledger.jsonl'), 1);
      return Promise.reject(new Error('EIO'));
    });
    store.append('two');
    await store[Symbol.asyncDispose]();
    expect([warnings, readFileSync(join(folder, 'ledger.jsonl'), 'utf8')]).toEqual([[naming('EIO')], 'one two']);
  });

  it('is not read if it is a folder, and is refused beyond 256 MiB', () => {
    const path = join(folder, 'ledger.jsonl');
    mkdirSync(path);
    expect(ledgerOf(folder)).toBeNull();
    rmSync(path, { recursive: true });
    writeFileSync(path, '');
    truncateSync(path, 2 ** 31);
    expect(() => ledgerOf(folder)).toThrow(usageError(path, 2 ** 31));
  });
});

async function spyOnFsync() {
  await using file = await fs.promises.open(import.meta.filename);
  return vi.spyOn(Object.getPrototypeOf(file) as typeof file, 'sync');
}
