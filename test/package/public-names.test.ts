import { expect, it } from 'vitest';
import { listedNames, offeredNames } from '../../tools/reference/src/names.ts';

const [listed, offered] = [new Set(listedNames()), new Set(await offeredNames())];

it('every listed name is still there', () => {
  const lost = [...listed].filter((name) => !offered.has(name));
  expect(lost, "Users' programs rely on these names. Restore them, if only as aliases").toEqual([]);
});

it('every public name is listed', () => {
  const added = [...offered].filter((name) => !listed.has(name));
  const remedy = "Move helpers behind their package's /internal entry point, and list the rest with: npm run names";
  expect(added, remedy).toEqual([]);
});
