import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { initialState, type MembershipEvent } from '../src/cluster/membership/state.ts';
import { step } from '../src/cluster/membership/step.ts';
import { settingsOf, untilTraining } from './support/membership-events.ts';
import { runScenario } from './support/scenario.ts';

const folder = join(import.meta.dirname, 'scenarios');

describe('membership scenarios', () => {
  it.each(readdirSync(folder))('%s', async (file) => {
    const path = join(folder, file);
    await expect(runScenario(readFileSync(path, 'utf8'))).toMatchFileSnapshot(path);
  });
});

describe('step', () => {
  const message = (id: string, content: Extract<MembershipEvent, { kind: 'message' }>['message']): MembershipEvent => ({
    kind: 'message',
    id,
    nowMs: 0,
    message: content,
  });

  it('ends with the report of rank 0, which alone has the scores, even if it has joined last', () => {
    let state = initialState(settingsOf(2));
    const verification = { step: 1, what: 'verification', scores: [], conventions: [], numImages: 1, numClasses: 0 };
    const finished = (id: string, more: object): MembershipEvent => {
      const model = { step: 1, bestStep: 0, ...more };
      const body = { step: 1, modelPath: id, trainSeconds: 1, complete: true, skippedImages: [], model };
      return message(id, { kind: 'finished', body });
    };
    for (const event of [
      ...untilTraining(['b@1', 'a@0'], 0, state),
      finished('b', {}),
      finished('a', { verification }),
    ])
      state = step(state, event).state;
    expect(state.ended?.outcome).toMatchObject({ finished: { modelPath: 'a', model: { verification } } });
  });

  it('gives every rank from 0 exactly once, by slot', async () => {
    await fc.assert(
      fc.property(fc.shuffledSubarray([0, 1, 2, 3, 4], { minLength: 5 }), (slots) => {
        let state = initialState(settingsOf(5));
        const names = slots.map((slot) => `w${slot}@${slot}`);
        for (const event of untilTraining(names, 0, state)) state = step(state, event).state;
        expect(new Map(state.members.map(({ id, rank }) => [id, rank]))).toEqual(
          new Map([0, 1, 2, 3, 4].map((rank) => [`w${rank}`, rank])),
        );
      }),
    );
  });
});
