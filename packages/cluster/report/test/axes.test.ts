import { expect, it } from 'vitest';
import { axisOf } from '../src/chart/axes.ts';

it.each([
  [3.5e-4, ['0', '5e-5', '1e-4', '1.5e-4', '2e-4', '2.5e-4', '3e-4', '3.5e-4']],
  [1e-3, ['0', '2e-4', '4e-4', '6e-4', '8e-4', '1e-3']],
  [0.1, ['0', '0.02', '0.04', '0.06', '0.08', '0.1']],
  [20_000, ['0', '5,000', '10,000', '15,000', '20,000']],
])("keeps the ticks up to %d short, so that they do not run into the axis's title", (largest, texts) => {
  const { ticks } = axisOf({ label: '' }, [0, largest], [0, 100], 5);
  expect(ticks.map(({ text }) => text)).toEqual(texts);
});
