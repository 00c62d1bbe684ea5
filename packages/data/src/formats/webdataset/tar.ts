import type { FileWindow } from '../../core/window.ts';
import { MAX_MEMBER_BYTES } from '../../limits.ts';

// This reads ustar, GNU and pax archives (POSIX.1-2017 pax, "ustar Interchange Format"; GNU tar, "Basic Tar Format").
// A header has the name at byte 0, the size at 124, the checksum at 148, the type at 156, a link's target at 157, the
// format's signature at 257, and the name's prefix at 345.

const BLOCK_BYTES = 512;

type NameDecoder = (bytes: Buffer) => string;

export interface TarMember {
  /** The name includes the member's folders. */
  readonly name: string;
  /** This is the byte offset of the member's data. */
  readonly offset: number;
  readonly bytes: number;
  readonly isFile: boolean;
  readonly isFolder: boolean;
  /** A hard link names an earlier member, and a symbolic link a path from its own folder. */
  readonly link: { readonly target: string; readonly isSymbolic: boolean } | null;
}

/** Yields the members of a tar archive, reading only their headers. @throws Error with the fault's byte offset */
export async function* tarMembers(
  file: FileWindow,
  decode: NameDecoder = (bytes) => bytes.toString('utf8'),
): AsyncGenerator<TarMember> {
  // Extended headers set these for the member that follows them.
  let longName: string | null = null;
  let longLink: string | null = null;
  let pax = new Map<string, string>();
  for (let headerOffset = 0; headerOffset < file.bytes;) {
    const header = Buffer.from(await file.read(headerOffset, BLOCK_BYTES));
    if (header.length < BLOCK_BYTES) throw new Error(`at byte ${headerOffset}: it ends within a header`);
    if (header.every((byte) => byte === 0)) return;
    assertChecksum(header, headerOffset);
    // Types 0, NUL and 7 are files, 1 and 2 are hard and symbolic links, and 5 is a folder. The extended headers are L
    // and K (GNU's long name and link target), and x and g (pax, for one member and for all).
    const type = String.fromCharCode(header[156] as number);
    const bytes = Number(pax.get('size') ?? sizeOf(header, headerOffset));
    const offset = headerOffset + BLOCK_BYTES;
    if (!Number.isSafeInteger(bytes) || bytes < 0 || offset + bytes > file.bytes) {
      throw new Error(`at byte ${headerOffset}: a member of ${bytes} bytes lies beyond the end of the file`);
    }
    if (type === 'L' || type === 'K' || type === 'x' || type === 'g') {
      if (bytes > MAX_MEMBER_BYTES) throw new Error(`at byte ${headerOffset}: a header of ${bytes} bytes`);
      const data = Buffer.from(await file.read(offset, bytes));
      if (type === 'L') longName = textOf(data, decode);
      if (type === 'K') longLink = textOf(data, decode);
      if (type === 'x') pax = parsePaxHeader(data, headerOffset, decode);
    } else {
      const name = pax.get('path') ?? longName ?? nameOf(header, decode);
      const target = (): string => pax.get('linkpath') ?? longLink ?? textOf(header.subarray(157, 257), decode);
      const link = type === '1' || type === '2' ? { target: target(), isSymbolic: type === '2' } : null;
      const isFile = type === '0' || type === '\0' || type === '7';
      yield { name, offset, bytes, isFile, isFolder: type === '5', link };
      longName = null;
      longLink = null;
      pax = new Map();
    }
    headerOffset = offset + Math.ceil(bytes / BLOCK_BYTES) * BLOCK_BYTES;
  }
  throw new Error(`at byte ${file.bytes}: it ends without the empty blocks that mark the end`);
}

/** Verifies a header's checksum, which is the sum of its bytes with the checksum field counted as spaces. */
function assertChecksum(header: Buffer, headerOffset: number): void {
  if (headerOffset === 0 && header.readUInt16BE(0) === 0x1f8b) throw new Error('it is compressed; unpack it first');
  const stored = octal(header.subarray(148, 156));
  let sum = 8 * 0x20; // These are the field's eight spaces.
  for (let i = 0; i < BLOCK_BYTES; i++) if (i < 148 || i >= 156) sum += header[i] as number;
  if (stored === sum) return;
  const found = `its checksum is ${stored ?? 'no number'}, expected ${sum}`;
  throw new Error(`at byte ${headerOffset}: no header of a tar archive (${found})`);
}

function sizeOf(header: Buffer, headerOffset: number): number {
  const field = header.subarray(124, 136);
  // For sizes from 8 GiB, GNU tar sets the top bit and stores the number in base 256.
  if ((field[0] as number) >= 0x80) return field.subarray(4).reduce((size, byte) => size * 256 + byte, 0);
  const size = octal(field);
  if (size === null) throw new Error(`at byte ${headerOffset}: a size is not an octal number`);
  return size;
}

function octal(field: Buffer): number | null {
  const digits = field.toString('latin1').replaceAll(/[\0 ]/g, '');
  return /^[0-7]{1,12}$/.test(digits) ? Number.parseInt(digits, 8) : null;
}

/** Decodes a field up to its first zero byte. */
function textOf(field: Buffer, decode: NameDecoder): string {
  const end = field.indexOf(0);
  return decode(end < 0 ? field : field.subarray(0, end));
}

function nameOf(header: Buffer, decode: NameDecoder): string {
  const field = (from: number, to: number): string => textOf(header.subarray(from, to), decode);
  // The GNU format stores timestamps where ustar has the name's prefix.
  const prefix = header.toString('latin1', 257, 263) === 'ustar\0' ? field(345, 500) : '';
  return prefix === '' ? field(0, 100) : `${prefix}/${field(0, 100)}`;
}

/** Parses lines of `length key=value`, where the length covers the entire line. */
function parsePaxHeader(bytes: Buffer, headerOffset: number, decode: NameDecoder): Map<string, string> {
  const records = new Map<string, string>();
  for (let from = 0; from < bytes.length;) {
    const space = bytes.indexOf(0x20, from);
    const length = Number(bytes.toString('latin1', from, space));
    const line = decode(bytes.subarray(space + 1, from + length - 1));
    if (space < 0 || !Number.isSafeInteger(length) || length <= 0 || !line.includes('=')) {
      throw new Error(`at byte ${headerOffset}: a pax header is malformed`);
    }
    records.set(line.slice(0, line.indexOf('=')), line.slice(line.indexOf('=') + 1));
    from += length;
  }
  return records;
}
