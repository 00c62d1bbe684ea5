import { expect, it } from 'vitest';
import { passesOf } from '../src/plan/passes.ts';

it('passes alternate run by run, and sums over ranks behind the last gradient are no part of them', () => {
  const graphs = [
    { beginMs: 1_250, endMs: 1_750, forwardSeconds: 0.125 },
    { beginMs: 1_750, endMs: 2_500, forwardSeconds: 0.25 },
  ];
  expect(passesOf({ beginMs: 1_000, embeddedMs: null, graphs, backwardEndMs: 2_250 })).toEqual([
    { name: 'forward', beginSeconds: 0.25, endSeconds: 0.375 },
    { name: 'backward', beginSeconds: 0.375, endSeconds: 0.75 },
    { name: 'forward', beginSeconds: 0.75, endSeconds: 1 },
    { name: 'backward', beginSeconds: 1, endSeconds: 1.25 },
  ]);
});

it('with cached gradients all images are embedded before the first run', () => {
  const graphs = [{ beginMs: 1_500, endMs: 2_000, forwardSeconds: 0.25 }];
  const [first, second] = passesOf({ beginMs: 1_000, embeddedMs: 1_500, graphs, backwardEndMs: 2_000 });
  expect([first, second]).toEqual([
    { name: 'forward', beginSeconds: 0, endSeconds: 0.5 },
    { name: 'forward', beginSeconds: 0.5, endSeconds: 0.75 },
  ]);
});

it('a pass whose loss nobody saw coming is one with its backward pass', () => {
  const graphs = [{ beginMs: 1_000, endMs: 2_000, forwardSeconds: NaN }];
  expect(passesOf({ beginMs: 1_000, embeddedMs: null, graphs, backwardEndMs: 1_500 })).toEqual([
    { name: 'forward and backward', beginSeconds: 0, endSeconds: 0.5 },
  ]);
});
