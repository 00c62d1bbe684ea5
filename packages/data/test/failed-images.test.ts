import { expect, it } from 'vitest';
import { NO_FACE } from '../src/errors.ts';
import { FailedImages } from '../src/loader/failed-images.ts';

/** Plays events such as `corrupt 1` with a limit of two. Returns the record, and the name of the error that ends them. */
function play(events: string) {
  const images = new FailedImages(2);
  try {
    for (const [kind = '', id = ''] of events.split(', ').map((event) => event.split(' '))) {
      images.noteFailed(Number(id), { id, reason: kind === 'faceless' ? NO_FACE : kind }, kind !== 'unread');
    }
    return { images, error: null };
  } catch (error) {
    return { images, error: (error as Error).name };
  }
}

it.each([
  ['corrupt 1, corrupt 2', null],
  ['corrupt 1, corrupt 2, corrupt 3', 'TooManyBrokenImagesError'],
  ['corrupt 1, corrupt 1, unread 2, unread 2', null],
  ['corrupt 1, corrupt 2, faceless 3', null],
  ['unread 1, corrupt 1, corrupt 2', null],
])('after "%s", a limit of two ends the loader with %s', (events, error) => {
  expect(play(events).error).toBe(error);
});

it('keeps failing for too many corrupt images, in case the first error was dropped with its batch', () => {
  const { images } = play('corrupt 1, corrupt 2, corrupt 3');
  expect(() => images.assertFewCorrupt()).toThrow('at most 2');
});

it('lists each image once, and gives up for good only on those that it has read', () => {
  const { images } = play('unread 0, unread 0, corrupt 1, faceless 2, faceless 3');
  expect(images.skipped.map(({ id }) => id)).toEqual(['0', '1', '2', '3']);
  expect([0, 1, 2, 4].map((item) => images.isUnusable(item))).toEqual([false, true, true, false]);
});
