import { mkdir, rename, symlink } from 'node:fs/promises';
import { join } from 'node:path';
import { failure } from '@circlet/testing/matchers';
import { describe, expect, it } from 'vitest';
import { DATASET_KINDS, type DatasetKind, openDataset, openFolder, prepareDataset } from '../src/index.ts';
import { tempFolder } from './support/files.ts';
import { flatGrey } from './support/images.ts';
import { SAMPLES } from './support/samples.ts';

/** Replaces each file in turn with a link to a copy outside the folder, and opens the data set. */
async function mustRefuseLinks(folder: string, files: readonly string[], kind: DatasetKind, path = ''): Promise<void> {
  await using elsewhere = await tempFolder();
  const open = (options: { readonly outsideLinks?: boolean } = {}) =>
    openDataset(join(folder, path), { kind, ...options });
  const { fingerprint } = await open();
  // The path that the user gives may itself be a link.
  for (const file of files.filter((name) => name !== path)) {
    const [link, target] = [join(folder, file), join(elsewhere.path, 'file')];
    await rename(link, target);
    await symlink(target, link);
    await expect(open(), file).rejects.toMatchObject({ code: 'CIRCLET_DATA_OUTSIDE_LINK', link, target });
    expect((await open({ outsideLinks: true })).fingerprint, file).toBe(fingerprint);
    await rename(target, link);
  }
}

describe('links that point outside a data set', () => {
  it.each(SAMPLES.map((sample) => [sample.kind, sample.path ?? 'its folder', sample] as const))(
    'are rejected for every file of %s opened by %s, unless outsideLinks is set',
    async (_kind, _path, sample) => {
      await using folder = await tempFolder();
      for (const [name, contents] of Object.entries(sample.files)) await folder.write(name, contents);
      await mustRefuseLinks(folder.path, Object.keys(sample.files), sample.kind, sample.path);
    },
  );

  it('are rejected for every file of a prepared set, unless outsideLinks is set', async () => {
    await using source = await tempFolder();
    await source.write('a/1.pgm', flatGrey(1));
    await using folder = await tempFolder();
    await prepareDataset(await openFolder(source.path), { folder: join(folder.path, 'set') });
    // The other files are only reports, and are never read.
    const files = ['prepared.json', 'index.bin', 'classes.jsonl', 'images-00000.crec'];
    await mustRefuseLinks(join(folder.path, 'set'), files, 'prepared');
  });

  it('are refused among the images that a table lists', async () => {
    await using folder = await tempFolder();
    const table = await folder.write('set/labels.csv', 'path,label\n1.png,a\n');
    await symlink(await folder.write('secret.png', ''), join(folder.path, 'set/1.png'));
    await expect(openDataset(table)).rejects.toMatchObject({ code: 'CIRCLET_DATA_OUTSIDE_LINK' });
    expect((await openDataset(table, { outsideLinks: true })).items).toHaveLength(1);
  });

  it("are rejected among Market-1501's extra distractors", async () => {
    await using folder = await tempFolder();
    const names = ['bounding_box_train/0002', 'query/0001', 'bounding_box_test/0001', 'images/0000'];
    const files = names.map((name) => `${name}_c1s1_000000_00.jpg`);
    for (const file of files) await folder.write(file, flatGrey(1));
    await mustRefuseLinks(folder.path, files, 'market1501-500k');
  });

  it('are tested for every format that has more than one file', () => {
    const oneFile: readonly DatasetKind[] = ['emoji', 'zip', 'tar', 'verification-bin'];
    const tried = new Set([...SAMPLES.map(({ kind }) => kind), 'table', 'prepared', 'market1501-500k']);
    expect(DATASET_KINDS.filter((kind) => !tried.has(kind))).toEqual(oneFile);
  });

  it('cause an error that names the option that allows them', async () => {
    await using folder = await tempFolder();
    await using elsewhere = await tempFolder();
    await folder.write('a/1.png', '');
    await elsewhere.write('1.png', '');
    await symlink(elsewhere.path, join(folder.path, 'a/more'));
    await expect(openFolder(folder.path)).rejects.toThrow(
      failure(
        { code: 'CIRCLET_DATA_OUTSIDE_LINK', link: `${folder.path}/a/more`, target: elsewhere.path },
        '--outside-links',
      ),
    );
  });

  it('are allowed for files that are not read', async () => {
    await using folder = await tempFolder();
    await using elsewhere = await tempFolder();
    await folder.write('a/1.png', '');
    const target = await elsewhere.write('x', '');
    for (const name of ['README.txt', '.1.png']) await symlink(target, join(folder.path, 'a', name));
    await symlink(elsewhere.path, join(folder.path, '.cache'));
    expect((await openFolder(folder.path)).items).toHaveLength(1);
  });
});

it('links within a data set are followed, even if its folder is a link', async () => {
  await using folder = await tempFolder();
  await folder.write('store/1.png', '');
  await folder.write('store/2.png', '');
  await mkdir(join(folder.path, 'a'));
  await symlink(join(folder.path, 'store/1.png'), join(folder.path, 'a/1.png'));
  await symlink('store', join(folder.path, 'b'));
  await folder.write('set.lst', '0\t0\ta/1.png\n1\t1\tb/2.png\n');
  await using elsewhere = await tempFolder();
  const set = join(elsewhere.path, 'set');
  await symlink(folder.path, set);
  expect((await openFolder(set)).items.map(({ id }) => id)).toEqual([
    'a/1.png',
    'b/1.png',
    'b/2.png',
    'store/1.png',
    'store/2.png',
  ]);
  expect((await openDataset(join(set, 'set.lst'))).items.map(({ id }) => id)).toEqual(['a/1.png', 'b/2.png']);
});
