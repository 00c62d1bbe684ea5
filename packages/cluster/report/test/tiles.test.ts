import { expect, it } from 'vitest';
import { tileOf } from '../src/chart/tiles.ts';

it.each([
  [undefined, 'x="100" y="200" width="20" height="20" viewBox="32 32 32 32"'],
  [0.5, 'x="105" y="200" width="10" height="20" viewBox="40 32 16 32"'],
  [2, 'x="100" y="205" width="20" height="10" viewBox="32 40 32 16"'],
])('a thumbnail with the aspect ratio %s is drawn without its padding', (aspect, attributes) => {
  const sheet = { jpeg: '', tile: 32, columns: 2, aspect };
  expect(tileOf('sheet', sheet, 3, { x: 100, y: 200, side: 20, name: 'a' }).markup).toContain(attributes);
});
