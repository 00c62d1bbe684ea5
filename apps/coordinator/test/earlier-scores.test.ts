import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, it } from 'vitest';
import { withEarlierScores } from '../src/cluster/job/earlier-scores.ts';

const folder = mkdtempSync(join(tmpdir(), 'circlet-scores-'));
afterAll(() => rmSync(folder, { recursive: true }));

const scored = (what: string, value: number, more = {}) => ({
  time: new Date(0),
  event: 'evaluation',
  step: 30,
  what,
  scores: [{ name: 'map', value, margin: 0.1 }],
  conventions: [],
  numImages: 9,
  numClasses: 3,
  ...more,
});
const BEST = { metric: 'map', score: Math.fround(0.7) };

function modelAfter(events: readonly unknown[], known: object = { best: BEST }) {
  writeFileSync(join(folder, 'events.jsonl'), events.map((event) => `${JSON.stringify(event)}\n`).join(''));
  const warnings: string[] = [];
  const finished = { step: 50, model: { step: 30, bestStep: 30, ...known } } as never;
  return { ...withEarlierScores(finished, folder, (text) => warnings.push(text)).model, warnings };
}

it.each([
  ['its validation', [scored('validation', 0.7), scored('verification', 0.9)], undefined, 0.9],
  [
    'another step',
    [scored('validation', 0.7, { step: 40 }), scored('unseen', 0.7, { step: 40 })],
    undefined,
    undefined,
  ],
  [
    'an abandoned step of its number',
    [scored('validation', 0.6), scored('verification', 0.9), scored('validation', 0.7)],
    undefined,
    undefined,
  ],
  [
    'a later step of its number',
    [scored('validation', 0.7), scored('validation', 0.8), scored('verification', 0.9)],
    undefined,
    undefined,
  ],
  ['validation classes', [scored('validation', 0.7)], undefined, undefined],
  ['a run that was once complete', [scored('validation', 0.7), scored('unseen', 0.5)], 0.5, undefined],
  ['a whitened model', [scored('validation', 0.7), scored('unseen', 0.5, { choice: {} })], undefined, undefined],
])('gives a model only its own scores from the events of %s', (_what, events, heldOut, accuracy) => {
  const { evaluation, verification } = modelAfter(events);
  expect([evaluation?.scores[0]?.value, verification?.scores[0]?.value]).toEqual([heldOut, accuracy]);
});

it('gives no scores to weights that are not those of the best validation', () => {
  expect(modelAfter([scored('validation', 0.7), scored('unseen', 0.7)], {}).evaluation).toBeUndefined();
});

it('only warns of damaged events', () => {
  expect(modelAfter(['damaged'])).toMatchObject({ step: 30, warnings: [expect.stringContaining('events.jsonl')] });
});
