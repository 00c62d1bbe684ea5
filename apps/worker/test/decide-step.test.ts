import { expect, it } from 'vitest';
import { decideStep } from '../src/loop/decide-step.ts';

it.each([
  ['', 'apply'],
  ['save', 'apply save'],
  ['stop', 'apply stop'],
  ['regroup', 'apply regroup'],
  ['save stop regroup', 'apply save stop regroup'],
  ['NaN', 'skip'],
  ['NaN save', 'skip'],
  ['NaN stop', 'skip stop'],
  ['NaN regroup', 'skip regroup'],
  ['NaN stop regroup', 'skip stop regroup'],
  ['differ', 'repeat'],
  ['differ NaN', 'repeat'],
  ['differ save stop regroup', 'repeat'],
  ['incomplete stop', 'postpone stop'],
  ['incomplete stop differ NaN save regroup', 'postpone stop'],
])('a step with the facts [%s] has the verdict [%s]', (facts, verdict) => {
  const has = (fact: string) => facts.split(' ').includes(fact);
  const { action, ...next } = decideStep({
    agreed: { save: has('save'), stop: has('stop'), regroup: has('regroup'), differ: has('differ') },
    isIncomplete: has('incomplete'),
    isFinite: !has('NaN'),
  });
  expect([action, ...(['save', 'stop', 'regroup'] as const).filter((key) => next[key])].join(' ')).toBe(verdict);
});
