// Both stores must pass these tests.
import { createHash } from 'node:crypto';
import { mkdirSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { temporaryFolder } from '@circlet/testing/folders';
import { failure, naming } from '@circlet/testing/matchers';
import sharp from 'sharp';
import { expect, it } from 'vitest';
import { type IndexItem, isIndex, openIndex } from '../../src/index.ts';
import { curatorOf } from '../../src/internal.ts';
import { openStore } from '../../src/open-store.ts';
import { readRecords } from '../../src/photo-records.ts';
import { photo, pixelModel, randomVector, range, sideBySide, tagged, vectorModel, view, views } from './inputs.ts';

const model = pixelModel(8);

/** @param newLocation - Returns the location of an index that does not exist yet. */
export function storeSuite(newLocation: () => string): void {
  it('groups only what is new, and keeps names, merges, splits and removals', async () => {
    await using folder = await temporaryFolder();
    let heap = join(folder.path, 'heap');
    mkdirSync(heap);
    async function put(things: number[], shots: number[]): Promise<void> {
      for (const thing of things) {
        for (const shot of shots) writeFileSync(join(heap, `${thing}-${shot}`), await photo(thing, shot));
      }
    }
    const files = (): string[] => readdirSync(heap).map((name) => join(heap, name));
    const location = newLocation();
    await using index = await openIndex(location, { model });
    const itemsOf = async (thing: number): Promise<IndexItem[]> =>
      (await index.list()).filter(({ path }) => path?.startsWith(join(heap, `${thing}-`)));
    const labelsOf = async (thing: number): Promise<string[]> => (await itemsOf(thing)).map(({ label }) => label);
    const labelOf = async (thing: number): Promise<string> => (await labelsOf(thing))[0] as string;
    await put(range(1, 7), range(0, 4));
    await put([7, 8], [0]);
    writeFileSync(join(heap, 'copy'), await photo(8, 0));
    await index.add(join(heap, '1-0'), { label: 'known' });

    const stopping = new AbortController();
    const onProgress = (): void => stopping.abort(new Error('stop'));
    await expect(index.group(files().slice(0, 9), { signal: stopping.signal, onProgress })).rejects.toThrow('stop');
    const missing = join(heap, 'missing');
    expect(await index.group([...files(), missing])).toMatchObject({
      embedded: 17,
      added: 23,
      skipped: [{ path: missing }],
    });
    await index.rename(await labelOf(2), 'named');
    await index.merge(await labelOf(3), 'named');
    await index.move(
      (await itemsOf(4)).slice(2).map(({ id }) => id),
      'half',
    );
    await index.remove({ label: await labelOf(5) });
    const corrected = (await index.list()).map(({ id, label }) => ({ id, label }));

    renameSync(heap, (heap = join(folder.path, 'moved')));
    await put([1, 2, 3, 7], [4, 5]);
    writeFileSync(
      join(heap, '4-small'),
      await sharp(await photo(4, 3))
        .resize(48)
        .toBuffer(),
    );
    // So few labels give a strict threshold at the default rate.
    await index.calibrate({ falseIdentificationRate: 0.9 });
    const second = await index.group(files());
    await index.calibrate({ falseIdentificationRate: 0.01 });
    expect(second).toMatchObject({ embedded: 9, added: 10, removed: { length: 4 } });
    expect(await index.list({ limit: corrected.length })).toMatchObject(corrected);
    expect(await Promise.all([1, 2, 3, 4, 5, 7, 8].map(labelsOf))).toEqual([
      ...['known', 'named', 'named'].map((label) => Array<string>(6).fill(label)),
      ['group-3', 'group-3', 'half', 'half', 'half'],
      [],
      ['group-6', 'group-6', 'group-6'],
      [],
    ]);
    expect(await index.group(files())).toEqual({ ...second, embedded: 0, added: 0 });
    await using other = await openIndex(location, { model: pixelModel(7), reembed: true });
    expect(await other.group(files())).toEqual({ ...second, embedded: 1, added: 0 });
  });

  it('knows a photo by its pixels, lets lone ones be named, and reports deleted ones', async () => {
    await using folder = await temporaryFolder();
    const at = (name: string): string => join(folder.path, name);
    for (const thing of range(1, 10)) {
      for (const shot of range(0, thing < 7 ? 3 : 1)) writeFileSync(at(`${thing}-${shot}`), await photo(thing, shot));
    }
    const files = (): string[] => readdirSync(folder.path).map(at);
    const location = newLocation();
    await using index = await openIndex(location, { model });
    const { alone } = curatorOf(index);
    await index.group(files());
    await index.remove({ label: 'group-1' });
    await index.merge('group-2', 'Ann');
    const items = await index.list();
    for (const file of files()) writeFileSync(file, await tagged(readFileSync(file)));
    expect(await index.image(items[0]?.id as number)).not.toBeNull();
    expect(await index.enrol([{ image: at('2-0'), label: 'Ann' }])).toMatchObject([{ isNew: false }]);
    renameSync(at('1-0'), at('erased and moved'));
    expect(await index.group(files())).toMatchObject({ embedded: 0, added: 0, removed: { length: 3 }, gone: [] });
    expect(await index.list()).toEqual(items);

    const { keys } = await alone.list('');
    const images = await Promise.all(keys.map((key) => alone.image(key)));
    const key = keys[images.findIndex((image) => image?.equals(readFileSync(at('7-0'))))] as string;
    expect(await alone.name([key], 'ann')).toMatchObject([{ warnings: [{ kind: 'other-spelling', label: 'Ann' }] }]);
    expect([await alone.name([key], 'twice'), await alone.image(key)]).toEqual([[], null]);
    await index.remove({ label: 'ann' });
    await index.remove(await index.add(await photo(8), { label: 'by hand' }));
    const store = await openStore(location, null);
    const records = await readRecords(store).finally(() => store.close());
    expect([...records.values()].filter(({ fingerprint }) => fingerprint !== null)).toMatchObject([
      { path: at('9-0') },
    ]);

    rmSync(at('9-0'));
    rmSync(at('3-0'));
    writeFileSync(at('3-1'), await photo(3, 9));
    expect(await index.group(files())).toMatchObject({
      removed: { length: 5 },
      gone: [{ path: at('3-0') }, { path: at('3-1') }],
      forgotten: [at('9-0')],
    });
  });

  it('edits only the items that still have the label, and undoes a change without a trace', async () => {
    await using index = await openIndex(newLocation(), { model: vectorModel(32) });
    const curator = curatorOf(index);
    await index.addAll(views(32, [1, 2], 3));
    await index.rename('thing 1', 'a');
    const before = await index.list();
    const ids = [1, 2, 3];
    for (const how of ['merge', 'move'] as const) {
      expect(await curator.relabel(how, { label: 'a', ids: [...ids, 4] }, 'thing 2')).toBe(3);
      expect(await curator.undo({ label: 'thing 2', ids: [...ids, 4] }, 'a')).toBe(3);
      expect(await index.list()).toEqual(before);
    }
    await index.rename('a', 'b');
    await index.rename('thing 2', 'a');
    await expect(curator.undo({ label: 'b', ids }, 'a')).rejects.toThrow(failure('CIRCLET_INDEX_INPUT', 'in use'));
    await index.merge('a', 'b');
    await index.move(1, 'c');
    expect([await curator.remove({ label: 'b', ids }), await index.count()]).toEqual([2, 4]);
  });

  it('lists a dismissed suspect no more, even after a rename or the removal of its item', async () => {
    const location = newLocation();
    await using index = await openIndex(location, { model: vectorModel(64) });
    const twin = range(5, 9).map((shot) => ({ vector: view(64, 0, shot), label: 'twin' }));
    await index.addAll([...views(64, range(0, 20), 4), ...twin, { vector: view(64, 2, 9), label: 'thing 3' }]);
    const [suspects, before] = [await index.suspects(), await index.calibrate()];
    expect(suspects.map(({ kind }) => kind).sort()).toEqual(['misfiled', 'same-thing']);
    for (const { kind, item, other } of suspects) await curatorOf(index).dismiss(kind, item.id, other.id);
    await index.rename('twin', 'sibling');
    await index.remove(suspects.find(({ kind }) => kind === 'same-thing')?.item.id as number);
    await using again = await openIndex(location);
    const after = await again.calibrate();
    expect([await again.suspects(), after.doubts.filter(({ kind }) => kind === 'same-thing')]).toEqual([[], []]);
    expect(after.threshold).toBeGreaterThan(before.threshold);
  });

  it('adds, lists and removes items, which last, and never reuses an id', async () => {
    const location = newLocation();
    const metadata = { price: 4.5, tags: ['ü', '杯\0'], nested: { none: null } };
    const digest = createHash('sha256')
      .update(await photo(1))
      .digest('hex')
      .slice(0, 32);
    const first = await openIndex(location, { model });
    const mug = await first.add(await photo(1), { label: 'caf\u0065\u0301 "mug"', metadata });
    const cups = await first.addAll([2, 3, 4].map((key) => ({ vector: randomVector(64, key), label: '007' })));
    await first.close();
    await expect(first.count()).rejects.toThrow(failure('CIRCLET_INDEX_INPUT'));

    await using index = await openIndex(location);
    expect(isIndex(location)).toBe(true);
    expect(await index.list({ label: 'caf\u00e9 "mug"' })).toEqual([
      { id: mug, label: 'caf\u00e9 "mug"', metadata, path: null, digest },
    ]);
    expect((await index.list({ after: mug, limit: 2 })).map(({ id }) => id)).toEqual(cups.slice(0, 2));
    expect([await index.image(mug), await index.image(cups[0] as number)]).toEqual([await photo(1), null]);
    expect([await index.remove(mug), await index.remove(mug), await index.image(mug)]).toEqual([1, 0, null]);
    expect([await index.remove({ label: '7' }), await index.remove({ label: '007' }), await index.count()]).toEqual([
      0, 3, 0,
    ]);
    expect(await index.identify(randomVector(64, 2))).toMatchObject({ label: null, similarity: null, neighbours: [] });
    expect(await index.add(randomVector(64, 5), { label: 'new' })).toBeGreaterThan(Math.max(...cups));
  });

  it.each([3, 130, 2048])(
    'finds the nearest of vectors of %d dimensions, as another writer changes them',
    async (dimension) => {
      const options = { model: vectorModel(dimension) };
      const location = newLocation();
      const [one, other] = await Promise.all([openIndex(location, options), openIndex(location, options)]);
      await using reader = one;
      await using writer = other;
      const vectors = new Map<number, Float32Array>();
      for (const round of [0, 1]) {
        const added = range(0, 70).map((key) => randomVector(dimension, round, key));
        const ids = await writer.addAll(
          added.map((vector) => ({ vector: vector.map((value) => 3 * value), label: 'a' })),
        );
        ids.forEach((id, at) => vectors.set(id, added[at] as Float32Array));
        const removed = [...vectors.keys()].filter((id) => id % 3 === round);
        await writer.remove(removed);
        removed.forEach((id) => vectors.delete(id));

        const query = randomVector(dimension, 99);
        const expected = [...vectors]
          .map(([id, vector]) => ({
            id,
            similarity: vector.reduce((sum, value, at) => sum + value * (query[at] as number), 0),
          }))
          .sort((a, b) => b.similarity - a.similarity);
        const close = expected.map(({ id, similarity }) => ({
          id,
          similarity: expect.closeTo(similarity, 5) as number,
        }));
        expect(await reader.search(query, { k: 5 })).toMatchObject(close.slice(0, 5));
        expect(await reader.search([...query], { k: 5000 })).toMatchObject(close);
        expect(await reader.search(query, { threshold: (expected[2]?.similarity as number) - 1e-6 })).toHaveLength(3);
      }
    },
  );

  it('renames, merges and moves labels for every reader', async () => {
    const [location, options] = [newLocation(), { model: vectorModel(64) }];
    await using index = await openIndex(location, options);
    await using reader = await openIndex(location, options);
    const [first = 0, second = 0] = await index.addAll(views(64, [1, 2, 3], 2));
    expect(await reader.identify(view(64, 1, 0))).toMatchObject({ label: 'thing 1' });
    await expect(index.rename('thing 1', 'thing 2')).rejects.toThrow(failure('CIRCLET_INDEX_INPUT', 'merge'));
    await expect(index.merge('thing 9', 'thing 2')).rejects.toThrow(failure('CIRCLET_INDEX_INPUT', 'thing 9'));
    expect([await index.rename('thing 1', 'mug'), await index.merge('thing 3', 'thing 2')]).toEqual([2, 2]);
    expect(await reader.identify(view(64, 1, 0))).toMatchObject({ label: 'mug' });
    expect(await index.move([first, 9999], 'cup')).toBe(1);
    await index.update([{ id: second, label: 'bowl', path: '/photos/bowl.png' }]);
    expect(
      (await reader.list({ limit: 2 })).map(({ label, formerLabels, path }) => [label, formerLabels, path]),
    ).toEqual([
      ['cup', ['thing 1', 'mug'], null],
      ['bowl', undefined, '/photos/bowl.png'],
    ]);
    expect(await reader.labels()).toEqual([
      { label: 'bowl', count: 1 },
      { label: 'cup', count: 1 },
      { label: 'thing 2', count: 4 },
    ]);
  });

  it('names a grouped image that is enrolled again, keeps corrections, and copies a file later', async () => {
    await using folder = await temporaryFolder();
    await using index = await openIndex(newLocation(), { model });
    const image = join(folder.path, 'a.png');
    writeFileSync(image, await photo(1));
    const id = await index.add(image, { label: 'group-1' });
    expect(await index.enrol([{ image, label: 'anne', metadata: { age: 4 } }])).toMatchObject([
      { id, isRelabelled: true },
    ]);
    await index.merge('anne', 'Ann');
    await index.move(id, 'bob');
    for (const label of ['anne', 'group-2']) {
      expect(await index.enrol([{ image, label }])).toMatchObject([{ id, warnings: [{ label: 'bob' }] }]);
    }
    expect(await index.list()).toMatchObject([{ label: 'bob', movedFrom: 'Ann', metadata: { age: 4 } }]);
    await index.update([{ id, movedFrom: 'anna', keepImage: true }]);
    rmSync(image);
    expect(await index.list()).toMatchObject([{ label: 'bob', movedFrom: 'anna', formerLabels: ['anna'] }]);
    expect(await index.image(id)).toEqual(await photo(1));
  });

  it('splits items off into a group whose number no group has had', async () => {
    await using index = await openIndex(newLocation(), { model: vectorModel(64) });
    const ids = await index.addAll(views(64, [1], 4));
    expect(await index.split(ids.slice(0, 2))).toBe('group-1');
    await index.rename('group-1', 'mug');
    expect(await index.split(ids.slice(2, 3))).toBe('group-2');
    expect((await index.list()).map(({ label }) => label)).toEqual(['mug', 'mug', 'group-2', 'thing 1']);
    await expect(index.split([9999])).rejects.toThrow(failure('CIRCLET_INDEX_INPUT', 'ids'));
  });

  it('stores the box of an item', async () => {
    await using index = await openIndex(newLocation(), { model });
    await index.add(await sideBySide(1, 2), { label: 'two', box: [64, 0, 128, 64] });
    expect(await index.search(await photo(2), { threshold: 0.99 })).toMatchObject([{ box: [64, 0, 128, 64] }]);
  });

  it('refuses bad input, and adds nothing of a batch that has some', async () => {
    await using index = await openIndex(newLocation(), { model });
    const vector = randomVector(64, 1);
    const faults = [
      ...['', ' ', 'a\0b', '\ud800', 7, undefined].map((label) => ({ label })),
      ...[[1], 'text', { big: 1n }, new Map([[1, 2]]), { long: 'x'.repeat(70_000) }].map((metadata) => ({ metadata })),
      ...[new Float32Array(64), vector.map(() => NaN), [1, 2], undefined].map((bad) => ({ vector: bad })),
      { image: 'no-such-file.jpg' },
      { price: 4 },
    ];
    for (const fault of faults) {
      const items = [
        { vector, label: 'good' },
        { vector, label: 'good', ...(fault as object) },
      ];
      await expect(index.addAll(items)).rejects.toThrow(failure('CIRCLET_INDEX_INPUT'));
    }
    for (const options of [
      { k: 0 },
      { treshold: 0.9 } as never,
      { threshold: 2 },
      { falseIdentificationRate: 5 },
      { threshold: 0, falseIdentificationRate: 0.1 },
    ]) {
      await expect(index.identify(vector, options)).rejects.toThrow(failure('CIRCLET_INDEX_INPUT'));
    }
    await expect(index.remove({} as never)).rejects.toThrow(failure('CIRCLET_INDEX_INPUT'));
    const good = { vector, label: 'good' };
    await expect(index.addAll(good as never)).rejects.toThrow(failure('CIRCLET_INDEX_INPUT', 'array'));
    await expect(index.add(['a.jpg'] as never, { label: 'a' })).rejects.toThrow(
      failure('CIRCLET_INDEX_INPUT', 'addAll'),
    );
    await expect(index.search(vector, { label: 'a' } as never)).rejects.toThrow(
      failure('CIRCLET_INDEX_INPUT', 'label'),
    );
    await expect(index.list('a' as never)).rejects.toThrow(failure('CIRCLET_INDEX_INPUT'));
    expect(await index.count()).toBe(0);
    await index.addAll([good, good]);
    const [item] = (await index.list()) as [IndexItem];
    await expect(index.remove(item)).rejects.toThrow(failure('CIRCLET_INDEX_INPUT', 'item.id'));
    expect(await index.count()).toBe(2);
    await expect(openIndex(newLocation(), { model, create: false })).rejects.toThrow(failure('CIRCLET_INDEX_FORMAT'));
  });

  it('refuses another model and its vectors, until it is embedded again from unchanged images', async () => {
    await using folder = await temporaryFolder();
    const [location, path, next] = [newLocation(), join(folder.path, 'a.png'), pixelModel(6)];
    writeFileSync(path, await photo(1));
    await using old = await openIndex(location, { model });
    const byPath = await old.add(path, { label: 'one' });
    await old.add(new Blob([new Uint8Array(await photo(2))]), { label: 'two', metadata: { kept: true } });
    const withoutImage = await old.add(await photo(3), { label: 'three', keepImage: false });
    await expect(openIndex(location, { model: next })).rejects.toThrow(failure('CIRCLET_INDEX_MODEL', 'reembed'));
    await using twin = await openIndex(newLocation(), { model: vectorModel(64) });
    const [foreign] = (await model.embed([path])) as [Float32Array];
    await expect(twin.add(foreign, { label: 'one' })).rejects.toThrow(failure('CIRCLET_INDEX_MODEL'));

    writeFileSync(path, await photo(9));
    const lost = failure('CIRCLET_INDEX_IMAGES', byPath, path, withoutImage, 'three');
    await expect(openIndex(location, { model: next, reembed: true })).rejects.toThrow(lost);
    expect(await old.search(await photo(1), { k: 1 })).toMatchObject([{ id: byPath, path, similarity: 1 }]);

    writeFileSync(path, await photo(1));
    await old.remove(withoutImage);
    let late: Promise<number> | undefined;
    const interrupted = {
      ...next,
      embed: async (images: readonly (Uint8Array | string)[]) => {
        await (late ??= photo(4).then((image) => old.add(image, { label: 'late' })));
        return next.embed(images);
      },
    };
    await using index = await openIndex(location, { model: interrupted, reembed: true });
    rmSync(path);
    for (const [thing, label] of [
      [1, 'one'],
      [2, 'two'],
      [4, 'late'],
    ] as const) {
      expect(await index.search(await photo(thing), { k: 1 })).toMatchObject([{ label, similarity: 1 }]);
    }
    await expect(old.search(await photo(1))).rejects.toThrow(failure('CIRCLET_INDEX_MODEL'));
    await expect(old.add(await photo(1), { label: 'one' })).rejects.toThrow(failure('CIRCLET_INDEX_MODEL'));
  });

  it('states a threshold while the first items arrive, and finishes its calls before it closes', async () => {
    const index = await openIndex(newLocation(), { model: vectorModel(16) });
    const before = index.identify(view(16, 0, 9));
    const calls = Promise.all([before, index.addAll(views(16, range(0, 10), 4)), index.identify(view(16, 1, 9))]);
    await index.close();
    const [first, ids, second] = await calls;
    expect(ids).toHaveLength(40);
    expect([first, second].map(({ threshold }) => threshold > 0 && threshold <= 1)).toEqual([true, true]);
  });

  it('says unknown for strangers at the stated rate, and shares its target', async () => {
    const [location, options] = [newLocation(), { model: vectorModel(16) }];
    await using index = await openIndex(location, options);
    await index.addAll(views(16, range(0, 150), 2));
    const stated = await index.calibrate({ falseIdentificationRate: 0.2 });
    expect(stated).toMatchObject({ basis: 'index', falseIdentificationRate: expect.closeTo(0.2, 1) as number });
    await using other = await openIndex(location, options);
    const answers = await Promise.all(range(1000, 1200).map((thing) => other.identify(view(16, thing, 0))));
    expect(answers[0]?.threshold).toBe(stated.threshold);
    expect(Math.abs(answers.filter(({ label }) => label !== null).length / 200 - 0.2)).toBeLessThan(0.1);
  });

  it('counts no resized copy as a second photo or as an impostor, and names one with two labels', async () => {
    await using index = await openIndex(newLocation(), { model });
    const copy = async (thing: number): Promise<Buffer> =>
      sharp(await photo(thing))
        .resize(96)
        .jpeg({ quality: 95 })
        .toBuffer();
    for (const thing of range(0, 6)) await index.add(await photo(thing), { label: `thing ${thing}` });
    const { threshold } = await index.calibrate({ falseIdentificationRate: 0.5 });
    await index.add(await copy(0), { label: 'thing 0' });
    expect(await index.calibrate()).toMatchObject({
      missRate: null,
      threshold: expect.closeTo(threshold, 1) as number,
    });
    const mislabelled = await index.add(await copy(1), { label: 'thing 2' });
    const after = await index.calibrate({ falseIdentificationRate: 0.3 });
    expect(after.threshold).toBeLessThan(0.6);
    expect(after.warnings).toContainEqual(naming('Copies', mislabelled));
  });

  it('finds the nearest other label beyond the many photos of one', async () => {
    await using index = await openIndex(newLocation(), { model: vectorModel(16) });
    await index.addAll(
      range(0, 5).flatMap((thing) =>
        range(0, 20).map((shot) => ({ vector: view(16, thing, shot, 0.1), label: String(thing) })),
      ),
    );
    expect(await index.calibrate({ falseIdentificationRate: 0.3 })).toMatchObject({ basis: 'index', missRate: 0 });
  });
}
