import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { temporaryFolder } from '@circlet/testing/folders';
import { describe, expect, it } from 'vitest';
import { replaceFile, replaceFileSync } from '../src/index.ts';

type Replace = (path: string, write: (partial: string) => void) => Promise<void>;

describe.each<[string, Replace]>([
  ['replaceFile', (path, write) => replaceFile(path, (partial) => Promise.resolve(write(partial)))],
  ['replaceFileSync', (path, write) => Promise.resolve().then(() => replaceFileSync(path, write))],
])('%s', (_name, replace) => {
  it('keeps the old file until the new one is complete, and after a failure', async () => {
    await using folder = await temporaryFolder();
    const path = join(folder.path, 'file');
    const contents = (): string[] =>
      readdirSync(folder.path).map((name) => readFileSync(join(folder.path, name), 'utf8'));
    writeFileSync(path, 'old');
    const full = new Error('the disk is full');
    const failing = replace(path, (partial) => {
      writeFileSync(partial, 'half');
      throw full;
    });
    await expect(failing).rejects.toBe(full);
    expect(contents()).toEqual(['old']);
    await replace(path, (partial) => {
      writeFileSync(partial, 'new');
      expect(readFileSync(path, 'utf8')).toBe('old');
    });
    expect(contents()).toEqual(['new']);
  });
});
