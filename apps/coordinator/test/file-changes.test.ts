import type { IndexItem } from '@circlet/index';
import { expect, it } from 'vitest';
import { fileChanges } from '../src/operations/file-changes.ts';

/** A file is written as `label/name=content`. */
function file(text: string): { path: string; label: string; digest: string } {
  const [name = '', digest = ''] = text.split('=');
  return { path: `/p/${name}`, label: name.split('/')[0] as string, digest };
}

function changes(enrolled: (string | [string, Partial<IndexItem>])[], files: string[], source = '/p') {
  const items = enrolled.map((entry, at) => {
    const [text, more] = typeof entry === 'string' ? [entry] : entry;
    return { id: at + 1, metadata: {}, ...file(text), ...more };
  });
  const images = files.map((text) => ({ ...file(text), isByFolder: true }));
  const exists = (path: string): boolean => images.some((image) => image.path === path);
  const found = fileChanges(items, images, { sources: [source], isLabelGiven: source !== '/p', exists });
  return { ...found, replaced: found.replaced.map(({ id }) => id), gone: found.gone.map(({ id }) => id) };
}
const NONE = { present: [], moved: [], replaced: [], gone: [] };

it('follows renamed, moved, swapped and replaced files, and names those that are gone', () => {
  const enrolled = ['a/1=A', 'a/2=B', 'a/3=C', 'a/4=D', 'b/1=E', 'c/1=F'];
  expect(changes(enrolled, ['a/new=A', 'b/2=B', 'a/3=X', 'b/1=F', 'c/1=E', 'b/copy=B'])).toEqual({
    present: [0, 1, 3, 4, 5],
    moved: [
      { id: 2, path: '/p/b/2', label: 'b' },
      { id: 6, path: '/p/b/1', label: 'b' },
      { id: 5, path: '/p/c/1', label: 'c' },
      { id: 1, path: '/p/a/new' },
    ],
    replaced: [3],
    gone: [4],
  });
});

it('keeps a label that was corrected in the index, until the file gets another', () => {
  const corrected: [string, Partial<IndexItem>] = ['a/1=A', { label: 'Ann', formerLabels: ['a', 'an'] }];
  expect(changes([corrected], ['a/1=A'])).toEqual({ ...NONE, present: [0] });
  expect(changes([corrected], ['an/1=A'])).toEqual({ ...NONE, present: [0], moved: [{ id: 1, path: '/p/an/1' }] });
  expect(changes([corrected], ['a/2=A']).moved).toEqual([{ id: 1, path: '/p/a/2' }]);
  expect(changes([corrected], ['b/1=A']).moved).toEqual([{ id: 1, path: '/p/b/1', label: 'b' }]);
});

it('moves a chosen face with its photo, under its own label', () => {
  const chosen: [string, Partial<IndexItem>] = ['a/1=A', { label: 'bob', isChosen: true }];
  expect(changes([chosen], ['c/1=A'])).toEqual({ ...NONE, moved: [{ id: 1, path: '/p/c/1' }] });
});

it('erases nothing for a file that is named by itself, and leaves other folders alone', () => {
  expect(changes(['a/1=A', 'b/1=B'], ['a/1=X'], '/p/a/1')).toEqual({ ...NONE, gone: [1] });
});

it('erases no chosen face, and keeps a label that was given by hand', () => {
  expect(changes([['a/1=A', { isChosen: true }]], ['a/1=X'])).toEqual({ ...NONE, gone: [1] });
  expect(changes([['misc/1=A', { label: 'mug' }]], ['misc/1=A'])).toEqual(NONE);
});

it('follows the corrected label of a crop, but not the label of another box', () => {
  const options = { sources: ['/p'], isLabelGiven: false, exists: () => false };
  const crop = { id: 1, metadata: {}, path: null, label: 'group-1', digest: 'A' };
  expect(fileChanges([crop], [{ ...crop, label: 'Ann' }], options).moved).toEqual([{ id: 1, label: 'Ann' }]);
  const face = { ...crop, ...file('ann/1=A') };
  expect(fileChanges([face], [file('bob/1=A')], { ...options, isLabelGiven: true, hasBox: true }).moved).toEqual([]);
});
