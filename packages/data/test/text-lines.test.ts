import { failure } from '@circlet/testing/matchers';
import { describe, expect, it } from 'vitest';
import { textLines } from '../src/core/text-lines.ts';
import { tempFolder } from './support/files.ts';

async function linesOf(contents: string | Buffer): Promise<string[]> {
  await using folder = await tempFolder();
  const lines = [];
  for await (const { text, number } of textLines(await folder.write('list.txt', contents), 'a list')) {
    lines.push(`${number} ${text}`);
  }
  return lines;
}

describe('textLines', () => {
  it('accepts a byte order mark, CRLF, blank lines and a missing final newline', async () => {
    expect(await linesOf('\ufeff1 a.jpg\r\n\r\n2 b.jpg\r\n3 ü.jpg')).toEqual(['1 1 a.jpg', '3 2 b.jpg', '4 3 ü.jpg']);
  });

  it.each([
    [
      'UTF-16, as PowerShell writes it',
      Buffer.from('\ufeff1 a.jpg\r\n', 'utf16le'),
      failure('CIRCLET_DATA_FORMAT', 'UTF-16', 'UTF-8'),
    ],
    ['line ends of old Macs', 'header\r1 a.jpg\r2 b.jpg', failure('CIRCLET_DATA_FORMAT', 'line 1', 'CR', 'LF')],
  ])('rejects %s, which it would misread', async (_, contents, expected) => {
    await expect(linesOf(contents)).rejects.toThrow(expected);
  });
});
