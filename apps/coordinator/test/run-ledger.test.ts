import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { auditLedger, ledgerOf } from '@circlet/ledger';
import { planned, recipeOf } from '@circlet/testing/ledger';
import { naming } from '@circlet/testing/matchers';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { type RunLedger, runLedger } from '../src/cluster/job/run-ledger.ts';
import { initialState, type MembershipState } from '../src/cluster/membership/state.ts';
import { step } from '../src/cluster/membership/step.ts';
import { emptyProgress, emptyReady, settingsOf, untilTraining } from './support/membership-events.ts';

const recipe = recipeOf(6);
const { dataFingerprint, numImages, stepsPerEpoch, totalSteps } = planned(recipe);
const plan = { ...emptyReady, dataFingerprint, numImages, stepsPerEpoch, totalSteps };

let root = '';
beforeEach(() => (root = mkdtempSync(join(tmpdir(), 'circlet-run-'))));
afterEach(() => rmSync(root, { recursive: true }));

interface RunOptions {
  readonly resumed?: string;
  /** Where the checkpoint stood. */
  readonly from?: number;
  readonly to: number;
}

/** Feeds the ledger the messages of a run with one worker, and returns the warnings. */
async function live(name: string, { resumed, from = 0, to }: RunOptions): Promise<string[]> {
  const folder = join(root, name);
  mkdirSync(folder);
  const warnings: string[] = [];
  const before = resumed === undefined ? null : { run: join(root, resumed), ledger: ledgerOf(join(root, resumed)) };
  const warn = (text: string): void => void warnings.push(text);
  await using ledger = runLedger({ recipe, folder, resumed: before, nowMs: () => 0, warn });
  begin(ledger, { ...plan, firstStep: from, firstBatch: from });
  for (let at = from; at < to; at++) {
    ledger.message({ kind: 'progress', body: { ...emptyProgress, step: at, batch: at } });
  }
  const finished = { step: to, modelPath: '', trainSeconds: 1, complete: to === 6, skippedImages: [] };
  ledger.end({ kind: to === 6 ? 'complete' : 'stopped', finished });
  return warnings;
}

/** Returns the messages that a worker sends before it trains. */
function begin(ledger: RunLedger, plan: typeof emptyReady): MembershipState {
  let state: MembershipState = initialState(settingsOf(1));
  const ready = { kind: 'message', id: 'a', nowMs: 0, message: { kind: 'ready', body: plan } } as const;
  for (const event of [...untilTraining(['a'], 0, state).slice(0, 2), ready]) {
    const next = step(state, event).state;
    ledger.changed(state, next);
    state = next;
  }
  expect(state.phase).toBe('running');
  return state;
}

function auditOf(name: string) {
  const found = ledgerOf(join(root, name));
  return auditLedger(recipe, found?.stored ?? { records: [], chain: '', wholeBytes: 0, tornBytes: 0, damage: null });
}

const kindsOf = (name: string): string[] => auditOf(name).findings.map(({ kind }) => kind);

describe('runLedger', () => {
  it('continues the ledger of the resumed run', async () => {
    expect(await live('one', { to: 5 })).toEqual([]);
    expect(kindsOf('one')).toEqual(['unfinished']);
    expect(await live('two', { resumed: 'one', from: 3, to: 6 })).toEqual([]);
    expect(auditOf('two')).toMatchObject({ isProven: true, steps: 6, abandonedPositions: 8 });
  });

  it('records a stop that had nothing to save as a stop', async () => {
    {
      await using ledger = runLedger({ recipe, folder: root, resumed: null, nowMs: () => 0, warn: () => undefined });
      begin(ledger, plan);
      ledger.end({ kind: 'cancelled', reason: 'SIGINT' });
    }
    expect(ledgerOf(root)?.stored.records.at(-1)).toMatchObject({ kind: 'ended', how: 'stopped' });
  });

  it('counts samples by batches and not by steps, from the offset of a changed batch size', async () => {
    const positions: number[] = [];
    const onPosition = (position: number) => positions.push(position);
    await using ledger = runLedger({
      recipe,
      folder: root,
      resumed: null,
      nowMs: () => 0,
      warn: () => undefined,
      onPosition,
    });
    begin(ledger, { ...plan, firstStep: 1, firstBatch: 3, offsets: { steps: 0, samples: 100 } });
    const refused = { step: 1, batch: 3, loss: NaN, gradientNorm: 1, images: [] };
    ledger.message({ kind: 'batchRefused', body: { ...refused, batch: 5, rank: 1 } });
    ledger.message({ kind: 'batchRefused', body: { ...refused, rank: 0 } });
    ledger.message({
      kind: 'imagesReplaced',
      body: { images: [{ position: 17, image: 'a', replacement: 'b', reason: '' }] },
    });
    ledger.message({ kind: 'progress', body: { ...emptyProgress, step: 1, batch: 4 } });
    ledger.account({ batches: 6, refused: [] } as never);
    ledger.end({ kind: 'stopped' } as never);
    await ledger.flush();
    expect(positions).toEqual([112, 116, 120, 124]);
    expect(ledgerOf(root)?.stored.records.slice(1)).toMatchObject([
      { kind: 'began', workers: 1, step: 1, position: 112 },
      { kind: 'refused', step: 1, positions: [112, 116] },
      { kind: 'replaced', position: 117 },
      { kind: 'trained', steps: [1, 3], positions: [116, 124] },
      { kind: 'ended', step: 3, position: 124, replaced: 1 },
    ]);
  });

  it('drops a partly written record', async () => {
    await live('one', { to: 5 });
    const path = join(root, 'one/ledger.jsonl');
    writeFileSync(path, readFileSync(path, 'utf8').slice(0, -20));
    expect(await live('two', { resumed: 'one', from: 5, to: 6 })).toEqual([]);
    expect(auditOf('two').isProven).toBe(true);
  });

  it('warns when the resumed run has no ledger, whose steps the audit then lacks', async () => {
    mkdirSync(join(root, 'one'));
    expect(await live('two', { resumed: 'one', from: 3, to: 6 })).toEqual([naming(join(root, 'one'))]);
    expect(kindsOf('two')).toContain('gap');
  });

  it('warns when the ledger is corrupt, and keeps the records before the damage', async () => {
    await live('one', { to: 5 });
    const path = join(root, 'one/ledger.jsonl');
    const [first = '', second = '', third = '', ...rest] = readFileSync(path, 'utf8').split(/(?<=\n)/);
    writeFileSync(path, [first, second, third.replace('[0,5]', '[0,6]'), ...rest].join(''));
    expect(await live('two', { resumed: 'one', from: 5, to: 6 })).toEqual([naming(join(root, 'one'), 'record 3')]);
    expect(kindsOf('two')).toContain('gap');
    expect(auditOf('two').generations.map(({ run }) => run)).toEqual([1, 2]);
  });

  it.each([
    ['as it was left', (text: string) => text, 0],
    ['damaged', (text: string) => text.replace('"steps"', '"stops"'), 1],
    ['also the resumed one, as after a resume in place', null, 0],
  ])('misses no step of a resumed run that is taken over, its ledger %s', async (_how, change, numWarnings) => {
    await live('one', { to: 3 });
    const [before, folder] = [join(root, 'one'), join(root, 'two')];
    mkdirSync(folder);
    const warnings: string[] = [];
    const options = { recipe, folder, nowMs: () => 0, warn: (text: string) => void warnings.push(text) };
    let killed: MembershipState;
    {
      await using ledger = runLedger({ ...options, resumed: { run: before, ledger: ledgerOf(before) } });
      killed = begin(ledger, { ...plan, firstStep: 3, firstBatch: 3 });
    }
    const own = join(folder, 'ledger.jsonl');
    if (change !== null) writeFileSync(own, change(readFileSync(own, 'utf8')));
    const run = change === null ? folder : before;
    await using ledger = runLedger({ ...options, resumed: { run, ledger: ledgerOf(run) }, takenOver: killed });
    // The worker trained one step while disconnected, and now trains the last two.
    const waitingReport = { generation: 1, hasState: true, step: 4, batches: 4, refused: [] };
    ledger.account({ ...waitingReport, endpoints: [], arithmetic: [], metricsAddress: '' });
    for (const at of [4, 5]) ledger.message({ kind: 'progress', body: { ...emptyProgress, step: at, batch: at } });
    const finished = { step: 6, modelPath: '', trainSeconds: 1, complete: true, skippedImages: [] };
    ledger.end({ kind: 'complete', finished });
    expect(warnings).toHaveLength(numWarnings);
    // The warning is not the one for a ledger that is kept up to a damaged record.
    expect(warnings.join()).not.toMatch(/record \d/);
    await ledger.flush();
    expect(auditOf('two')).toMatchObject({ isProven: true, steps: 6, abandonedPositions: 0 });
  });
});
