import { expect, it } from 'vitest';
import { compilationNote, driverProblem } from '../src/cuda.ts';

it('announces the wait for kernels only from compute capability 10.0 on', () => {
  const notes = [9.0, 10.0, 12.0].map((capability) =>
    compilationNote({ capability, driverCuda: '13.0', cudnn: '9.10.2' }),
  );
  expect(notes.map((note) => note !== null)).toEqual([false, true, true]);
});

it.each([
  [8.9, '12.0', null],
  [9.0, '12.4', 555],
  [9.0, '12.5', null],
  [9.0, '12.10', null],
  [12.0, '12.6', 570],
  [12.0, '13.0', null],
])(
  'says whether a GPU of capability %d needs a newer driver than that of CUDA %s',
  (capability, driverCuda, driver) => {
    const problem = driverProblem({ capability, driverCuda, cudnn: '9.10.2' });
    expect(problem).toEqual(driver === null ? null : expect.stringContaining(`driver to ${driver} or later`));
  },
);
