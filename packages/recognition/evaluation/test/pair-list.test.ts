import { readFileSync } from 'node:fs';
import { gunzipSync } from 'node:zlib';
import { failure } from '@circlet/testing/matchers';
import { describe, expect, it } from 'vitest';
import { parsePairList } from '../src/index.ts';

describe('parsePairList', () => {
  it('reads folds and pairs as LFW lists them, by tabs or by blanks', () => {
    const ada = { line: 2, first: { name: 'Ada', number: 1 }, second: { name: 'Ada', number: 4 }, same: true };
    const other = { line: 3, first: { name: 'Ada', number: 12 }, second: { name: 'Bo', number: 3 }, same: false };
    const list = {
      of: 'images',
      numFolds: 2,
      pairs: [ada, other, { ...ada, line: 4, first: { name: 'Ada', number: 0 } }, { ...other, line: 5 }],
    };
    expect(parsePairList('2\t1\nAda\t1\t4\nAda\t12\tBo\t3\nAda\t0\t4\nAda\t12\tBo\t3\n')).toEqual(list);
    expect(parsePairList('\uFEFF2 1\r\nAda  1 4\r\nAda 0012 Bo 3\r\nAda 0 04\r\nAda 12 Bo 3\r\n\r\n')).toEqual(list);
  });

  it('allows spaces in names if tabs separate the columns', () => {
    const { pairs } = parsePairList('2\t1\nAda L.\t1\t4\nAda L.\t1\t7\t2\nAda L.\t1\t3\nBo \t1\tAda L.\t3');
    expect(pairs[0]?.first).toEqual({ name: 'Ada L.', number: 1 });
    // A name may be a number: the column it stands in decides.
    expect(pairs[1]).toMatchObject({ second: { name: '7', number: 2 }, same: false });
    expect(pairs[3]?.first.name).toBe('Bo');
  });

  it('counts lines of the text, blank ones too', () => {
    expect(() => parsePairList('\n2 1\n\nAda 1 2\nAda one 2')).toThrow(
      failure({ code: 'CIRCLET_EVALUATION_PAIR_LIST', line: 5 }, 'Ada one 2'),
    );
  });

  it.each([
    ['', failure({ code: 'CIRCLET_EVALUATION_PAIR_LIST', line: 1 }, 'FOLDS PAIRS')],
    [' \n\n', failure({ code: 'CIRCLET_EVALUATION_PAIR_LIST', line: 1 }, 'FOLDS PAIRS')],
    ['Ada 1 2\nAda 1 Bo 1', failure({ code: 'CIRCLET_EVALUATION_PAIR_LIST', line: 1 }, 'FOLDS PAIRS', 'Ada 1 2')],
    ['1100\nAda 1 2\nAda 1 Bo 1', failure({ code: 'CIRCLET_EVALUATION_PAIR_LIST', line: 1 }, 'FOLDS PAIRS', '1100')],
    ['1 1\nAda 1 2\nAda 1 Bo 1', failure({ code: 'CIRCLET_EVALUATION_PAIR_LIST', line: 1 }, 2, '1 1')],
    ['2 0', failure({ code: 'CIRCLET_EVALUATION_PAIR_LIST', line: 1 }, '2 0')],
    ['2 1\nAda 1 2\nAda 1', failure({ code: 'CIRCLET_EVALUATION_PAIR_LIST', line: 3 }, 'NAME N1 N2', 'Ada 1')],
    ['2 1\nAda 1 2 Bo 1', failure({ code: 'CIRCLET_EVALUATION_PAIR_LIST', line: 2 }, 'NAME N1 N2')],
    ['2 1\nAda 1 Bo x', failure({ code: 'CIRCLET_EVALUATION_PAIR_LIST', line: 2 }, 'NAME N1 N2')],
    ['2 1\nAda 1 -2', failure({ code: 'CIRCLET_EVALUATION_PAIR_LIST', line: 2 }, 'NAME N1 N2')],
    [
      '2 1\nAda/Ada_0001.jpg Bo/Bo_0001.jpg 0',
      failure({ code: 'CIRCLET_EVALUATION_PAIR_LIST', line: 2 }, 'NAME N1 N2'),
    ],
    ['2 1\nAda 1 Ada 2', failure({ code: 'CIRCLET_EVALUATION_PAIR_LIST', line: 2 }, 'Ada 1 2')],
    ['2 1\nAda 1 01', failure({ code: 'CIRCLET_EVALUATION_PAIR_LIST', line: 2 }, 'Ada', 1)],
    ['2 1\nAda 1 2\nAda 1 Bo 1\nAda 1 2', failure({ code: 'CIRCLET_EVALUATION_PAIR_LIST', line: 1 }, 4, 3)],
  ])('refuses %j in one sentence with the line', (text, expected) => {
    expect(() => parsePairList(text)).toThrow(expected);
    expect(() => parsePairList(text)).toThrow(
      expect.objectContaining({ code: 'CIRCLET_EVALUATION_PAIR_LIST', line: expect.any(Number) as number }) as Error,
    );
  });
});

describe('parsePairList of videos', () => {
  const header = 'split number, pair number, first name, second name, is same';
  const rows = ['1, 1, Ada/0, Ada/2, 1', '1, 2, Ada/0, Bo/1, 0', '2, 1, Bo/1, Bo/3, 1', '2, 2, Bo/1, Ada/2, 0'];

  it('reads splits as YTF lists them: they are the folds', () => {
    const { of, numFolds, pairs } = parsePairList([header, ...rows].join('\r\n'));
    expect({ of, numFolds, same: pairs.map(({ same }) => same) }).toEqual({
      of: 'videos',
      numFolds: 2,
      same: [true, false, true, false],
    });
    expect(pairs[1]).toEqual({
      line: 3,
      first: { name: 'Ada', number: 0 },
      second: { name: 'Bo', number: 1 },
      same: false,
    });
  });

  it('reads the label from the last column, which corrected lists add', () => {
    const corrected = rows.map((row, index) => `${row}, ${index % 2}`);
    const { pairs } = parsePairList([`${header}, corrected`, ...corrected].join('\n'));
    expect(pairs.map(({ same }) => same)).toEqual([false, true, false, true]);
  });

  it.each([
    [rows.slice(0, 3), failure({ code: 'CIRCLET_EVALUATION_PAIR_LIST', line: 1 }, 3, 2)],
    [rows.slice(0, 2), failure({ code: 'CIRCLET_EVALUATION_PAIR_LIST', line: 1 }, 2, 1)],
    [[], failure({ code: 'CIRCLET_EVALUATION_PAIR_LIST', line: 1 }, 0)],
    [[rows[0], rows[2], rows[1], rows[3]], failure({ code: 'CIRCLET_EVALUATION_PAIR_LIST', line: 3 }, 1, 2)],
    [
      [...rows.slice(0, 3), '2, 2, Bo, Ada/2, 0'],
      failure({ code: 'CIRCLET_EVALUATION_PAIR_LIST', line: 5 }, 'SPLIT', '2, 2, Bo, Ada/2, 0'),
    ],
    [[...rows.slice(0, 3), '2, 2, Bo/1, Ada/2'], failure({ code: 'CIRCLET_EVALUATION_PAIR_LIST', line: 5 }, 'SPLIT')],
    [
      [...rows.slice(0, 3), '2, 2, Bo/1, Ada/2, yes'],
      failure({ code: 'CIRCLET_EVALUATION_PAIR_LIST', line: 5 }, 'SPLIT'),
    ],
    [
      [...rows.slice(0, 3), '2, 2, Bo/1, Ada/2, 0, 1, 1'],
      failure({ code: 'CIRCLET_EVALUATION_PAIR_LIST', line: 5 }, 'SPLIT'),
    ],
  ])('refuses %j in one sentence with the line', (wrong, expected) => {
    expect(() => parsePairList([header, ...wrong].join('\n'))).toThrow(expected);
  });
});

// data/pairs.txt of davidsandberg/facenet, 096ed770.
const lfw = gunzipSync(readFileSync(new URL('golden/lfw-pairs.txt.gz', import.meta.url))).toString();

describe("LFW's own list", () => {
  it('has 10 folds of 300 same and then 300 different pairs', () => {
    const { numFolds, pairs } = parsePairList(lfw);
    expect(numFolds).toBe(10);
    expect(pairs.map(({ same }) => same)).toEqual(pairs.map((_, index) => Math.floor(index / 300) % 2 === 0));
    expect(pairs).toHaveLength(6_000);
    expect(pairs[0]).toMatchObject({ first: { name: 'Abel_Pacheco', number: 1 }, second: { number: 4 } });
  });
});
