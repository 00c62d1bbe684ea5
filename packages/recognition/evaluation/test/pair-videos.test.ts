import { failure } from '@circlet/testing/matchers';
import { describe, expect, it } from 'vitest';
import { locateVideoPairs, parsePairList } from '../src/index.ts';

const list = parsePairList(
  'split\n1, 1, Ada/0, Ada/2, 1\n1, 2, Ada/0, Bo/1, 0\n2, 1, Bo/1, Bo/3, 1\n2, 2, Bo/3, Ada/2, 0',
);

describe('locateVideoPairs', () => {
  it('finds all frames of the listed videos, and no others', () => {
    const paths = [
      'f/Bo/1/1.7.jpg',
      'f/Ada/0/a.png',
      'f/Ada/1/b.png',
      'f/Bo/3/c.png',
      'f/Ada/2/d.png',
      'f/Ada/0/e.png',
    ];
    const { images, videos, pairs, same } = locateVideoPairs(list, paths, 'YTF');
    const framesOf = (video: number | undefined) => [...images].filter((_, row) => videos[row] === video);
    expect([...images]).toEqual([0, 1, 3, 4, 5]);
    expect([...pairs].map(framesOf)).toEqual([[1, 5], [4], [1, 5], [0], [0], [3], [3], [4]]);
    expect([...same]).toEqual([1, 0, 1, 0]);
  });

  it.each([
    [['Ada/0/1.jpg'], failure({ code: 'CIRCLET_EVALUATION_PAIR_LIST', line: 2 }, 'Ada/2', 'YTF')],
    [
      ['a/Ada/0/1.jpg', 'b/Ada/0/1.jpg'],
      failure({ code: 'CIRCLET_EVALUATION_PAIR_LIST', line: 2 }, 'a/Ada/0', 'b/Ada/0'),
    ],
    [['1.jpg'], failure('CIRCLET_EVALUATION_PAIR_LIST', 'Ada/0')],
  ])('refuses %j in one sentence with the line', (paths, expected) => {
    expect(() => locateVideoPairs(list, paths, 'YTF')).toThrow(expected);
  });
});
