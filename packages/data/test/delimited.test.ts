import { expect, it } from 'vitest';
import { forEachRow } from '../src/formats/table/delimited.ts';

it('drops the space before a quoted cell, but not that before a quote inside one', () => {
  const rows: (readonly string[])[] = [];
  forEachRow('"a, ""b"".jpg", "c, d"\n', { delimiter: ',' }, (cells) => rows.push(cells));
  expect(rows).toEqual([['a, "b".jpg', 'c, d']]);
});
