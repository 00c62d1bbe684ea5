import { expect, it } from 'vitest';
import { compilationNote, driverProblem } from '../src/cuda.ts';

it.each([
  [8.9, '12.2', false],
  [9.0, '12.2', true],
  [9.0, '12.4', true],
  [9.0, '12.5', false],
  [9.0, '12.10', false],
  [10.0, '13.0', false],
])('compute capability %d with a driver for CUDA %s is refused: %s', (capability, driverCuda, isRefused) => {
  const problem = driverProblem({ capability, driverCuda, cudnn: '9.10.2' });
  expect(problem).toEqual(isRefused ? expect.stringContaining(driverCuda) : null);
});

it('announces the wait for kernels only from compute capability 9.0 on', () => {
  const notes = [8.9, 9.0, 12.0].map((capability) =>
    compilationNote({ capability, driverCuda: '13.0', cudnn: '9.10.2' }),
  );
  expect(notes.map((note) => note !== null)).toEqual([false, true, true]);
});
