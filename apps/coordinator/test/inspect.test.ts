import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { nameRank } from '@circlet/data';
import { afterAll, expect, it, vi } from 'vitest';
import { command } from '../src/cli/commands/inspect.ts';
import type { Inspection } from '../src/cli/output/inspect-text.ts';

const root = mkdtempSync(join(tmpdir(), 'circlet-inspect-'));
afterAll(() => rmSync(root, { recursive: true }));

/** Returns the sizes of the classes that `inspect` shows as held out. */
async function heldOutOf(classes: readonly string[], numImages: number, flags: { unseenEvery?: string } = {}) {
  const folder = mkdtempSync(join(root, 'photos-'));
  for (const name of classes) {
    mkdirSync(join(folder, name));
    for (let at = 0; at < numImages; at++) writeFileSync(join(folder, name, `${at}.pgm`), `P5 1 1 255\n${at}`);
  }
  using write = vi.spyOn(process.stdout, 'write').mockReturnValue(true);
  const sheet = join(root, 'sheet.jpg');
  await command.run({ ...flags, kind: 'auto', sheet, skipDuplicates: true, json: true }, [folder]);
  const { splits } = JSON.parse(String(write.mock.lastCall?.[0])) as Inspection;
  return splits.find(({ name }) => name === 'held-out')?.classSizes ?? {};
}

it('shows the split of train, or with --unseen-every that of launch', async () => {
  const classes = Array.from({ length: 16 }, (_, index) => `c${10 + index}`);
  expect(Object.keys(await heldOutOf(classes, 2))).toEqual(classes.filter((name) => nameRank(name, 'test') < 1 / 4));
  expect(await heldOutOf(['a', 'b'], 8)).toEqual({ a: 2, b: 2 });
  expect(await heldOutOf(['a', 'b'], 8, { unseenEvery: '2' })).toEqual({ b: 8 });
  expect(await heldOutOf(['a', 'b'], 1)).toEqual({});
});
