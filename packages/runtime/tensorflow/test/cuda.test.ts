import { expect, it } from 'vitest';
import { compilationNote } from '../src/cuda.ts';

it('announces the wait for kernels only from compute capability 10.0 on', () => {
  const notes = [9.0, 10.0, 12.0].map((capability) =>
    compilationNote({ capability, driverCuda: '13.0', cudnn: '9.10.2' }),
  );
  expect(notes.map((note) => note !== null)).toEqual([false, true, true]);
});
