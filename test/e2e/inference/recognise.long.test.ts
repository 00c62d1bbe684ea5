import { cpSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { failure, naming } from '@circlet/testing/matchers';
import { type Identification, type IndexItem, loadModel, openIndex, type Suspect } from 'circlet';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { patternImage } from '../support/images.ts';
import { writeModel } from '../support/model.ts';
import { type Place, temporaryPlace } from '../support/place.ts';
import { circlet } from '../support/program.ts';
import { lastJson, run } from '../support/runs.ts';

let place: Place;
const at = (name: string): string => join(place.path, name);
const json = async <T>(...args: string[]): Promise<T> =>
  lastJson<T>(await run(place, [...args, '--json', '--threads=1']));

beforeAll(async () => {
  place = temporaryPlace();
  for (const seed of [1, 2]) await writeModel(at(`model-${seed}`), place.recipe({ steps: 1 }), seed);
  writeFileSync(at('stranger.pgm'), patternImage(40, 0, 16, 16));
});
afterAll(() => place[Symbol.dispose]());

it('enrols, identifies and removes from a program', async () => {
  await using model = await loadModel(at('model-1'), { threads: 1 });
  await using index = await openIndex(at('library'), { model });
  const photo = readFileSync(at('images/class-01/0.pgm'));
  const id = await index.add(photo, { label: 'blue-mug' });
  await index.add(at('images/class-05/0.pgm'), { label: 'cup' });
  expect(await index.identify(photo)).toMatchObject({ label: 'blue-mug', similarity: expect.closeTo(1, 4) as number });
  expect(await index.identify(at('stranger.pgm'))).toMatchObject({ label: null });
  await expect(index.add(Buffer.from('no image'), { label: 'bad' })).rejects.toThrow(
    failure('CIRCLET_DATA_IMAGE_CORRUPT'),
  );
  expect([await index.remove(id), await index.count()]).toEqual([1, 1]);
  await using other = await loadModel(at('model-2'), { threads: 1 });
  await expect(index.search(await other.embed(photo))).rejects.toThrow(failure('CIRCLET_INDEX_MODEL'));
});

it('adds what is new, answers, removes and embeds again by commands', async () => {
  const INDEX = '--index=products';
  expect(await json('index', 'add', 'images', INDEX, '--model=model-1')).toMatchObject({ added: { length: 48 } });
  writeFileSync(at('images/class-00/new.pgm'), patternImage(0, 9, 16, 16));
  writeFileSync(at('images/class-00/broken.pgm'), 'P5 no image');
  const again = await json('index', 'add', 'images', INDEX, '--metadata={"shelf":3}', '--keep-images');
  expect(again).toEqual({
    added: [{ id: 49, label: 'class-00', image: 'class-00/new.pgm' }],
    present: 48,
    broken: 1,
    moved: [],
    replaced: [],
    gone: [],
    warnings: [],
    suspects: [],
    calibration: null,
  });

  const { results } = await json<{ results: Identification[] }>(
    'identify',
    'images/class-03/1.pgm',
    'stranger.pgm',
    INDEX,
  );
  expect(results.map(({ label }) => label)).toEqual(['class-03', null]);

  expect(await json('index', 'remove', INDEX, '--label=class-03')).toEqual({ removed: 4 });
  await using absent = circlet(['index', 'remove', INDEX, '--label=class-03'], { cwd: place.path });
  expect(await absent.ended).toMatchObject({ code: 2, stderr: naming('class-03') });
  const { items } = await json<{ items: IndexItem[] }>('index', 'list', INDEX, '--label=class-00');
  expect(items.map(({ metadata }) => metadata)).toEqual([{}, {}, {}, {}, { shelf: 3 }]);

  rmSync(at('images/class-00/new.pgm'));
  await json('index', 'reembed', INDEX, '--model=model-2');
  const found = await json('search', INDEX, '--query=images/class-04/0.pgm', '--threshold=0.999999');
  expect(found).toMatchObject({ rows: 45, results: [{ neighbours: [{ label: 'class-04' }] }] });

  await json('index', 'move', '1', '--label=class-07', INDEX);
  const { suspects } = await json<{ suspects: Suspect[] }>('index', 'suspects', INDEX);
  // The untrained model doubts other photos too, but this one most.
  expect(suspects[0]).toMatchObject({ kind: 'misfiled', item: { id: 1 }, other: { label: 'class-00' } });
});

it('follows a corrected folder in a moved project, keeps corrected labels, and makes a backup', async () => {
  for (const name of ['class-01', 'class-02'])
    cpSync(at(`images/${name}`), at(`old/things/${name}`), { recursive: true });
  cpSync(at('model-1'), at('old/model'), { recursive: true });
  await json('index', 'add', 'old/things', '--index=old/index', '--model=old/model');
  renameSync(at('old'), at('new'));
  const INDEX = '--index=new/index';
  expect(await json('index', 'rename', 'class-01', 'mug', INDEX)).toEqual({ moved: 4 });
  renameSync(at('new/things/class-01/0.pgm'), at('new/things/class-02/moved.pgm'));
  writeFileSync(at('new/things/class-02/1.pgm'), patternImage(2, 9, 16, 16));
  rmSync(at('new/things/class-02/2.pgm'));
  expect(await json('index', 'add', 'new/things', INDEX)).toMatchObject({
    added: [{ id: 9, image: 'class-02/1.pgm' }],
    moved: [{ id: 1, label: 'class-02', path: at('new/things/class-02/moved.pgm') }],
    replaced: [{ id: 6 }],
    gone: [{ id: 7 }],
    broken: 0,
  });
  expect(await json('index', 'move', '1', '--label=mug', INDEX)).toEqual({ moved: 1 });
  expect(await json('index', 'backup', 'copy', INDEX)).toMatchObject({ items: 8 });
  expect(await json('index', 'labels', '--index=copy')).toMatchObject({
    labels: ['class-02', 'mug'].map((label) => ({ label, count: 4 })),
  });

  await json('index', 'add', 'new/things/class-01/1.pgm', '--label=cup', INDEX);
  const { suspects } = await json<{ suspects: Suspect[] }>('index', 'suspects', INDEX);
  expect(suspects.filter(({ kind }) => kind === 'copy')).toMatchObject([{ item: { id: 10 }, other: { id: 2 } }]);
});

it('enrols the crops that a table names, as embed sees them', async () => {
  writeFileSync(at('boxes.csv'), 'path,label,x1,y1,x2,y2\nstranger.pgm,left,0,0,8,16\nstranger.pgm,top,0,0,16,8\n');
  await json('index', 'add', 'boxes.csv', '--index=crops', '--model=model-1');
  await json('embed', '--images=boxes.csv', '--output=boxes.jsonl', '--model=model-1');
  const { embedding } = lastJson<{ embedding: number[] }>(readFileSync(at('boxes.jsonl'), 'utf8'));
  await using index = await openIndex(at('crops'));
  expect(await index.search(embedding, { threshold: 0.99999 })).toMatchObject([{ label: 'top', path: null }]);
  const found = await json('search', '--index=boxes.jsonl', '--query=stranger.pgm', '--threshold=0.99999');
  expect(found).toMatchObject({ results: [{ neighbours: [] }] });
});
