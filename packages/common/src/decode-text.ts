import { isUtf8 } from 'node:buffer';

/** Bytes 0x80 to 0x9f in Windows-1252. Some versions of Node decode that encoding as Latin-1, so TextDecoder is not used. */
const WINDOWS_1252 = '€\x81‚ƒ„…†‡ˆ‰Š‹Œ\x8dŽ\x8f\x90‘’“”•–—˜™š›œ\x9džŸ';

/** Decodes a text file as UTF-8 or UTF-16, with or without a byte order mark, and otherwise as Windows-1252. */
export function decodeText(bytes: Buffer): string {
  const byteOrder = utf16ByteOrder(bytes);
  const text = byteOrder === null ? decodeUtf8OrWindows(bytes) : new TextDecoder(byteOrder).decode(bytes);
  return text.replace(/^(?:\ufeff|ï»¿)+/, '');
}

/** Decodes valid UTF-8 as UTF-8, and anything else as Windows-1252, in which every byte has a character of its own. */
export function decodeUtf8OrWindows(bytes: Buffer): string {
  if (isUtf8(bytes)) return bytes.toString('utf8');
  return bytes.toString('latin1').replace(/[\x80-\x9f]/g, (byte) => WINDOWS_1252.charAt(byte.charCodeAt(0) - 0x80));
}

/** Without a byte order mark, UTF-16 shows in the zero byte of every ASCII character. */
export function utf16ByteOrder(bytes: Buffer): 'utf-16le' | 'utf-16be' | null {
  const mark = bytes.toString('hex', 0, 2);
  if (mark === 'fffe') return 'utf-16le';
  if (mark === 'feff') return 'utf-16be';
  const head = bytes.subarray(0, 256);
  const hasZerosAt = (parity: number): boolean =>
    head.filter((byte, index) => byte === 0 && index % 2 === parity).length > head.length / 4;
  if (hasZerosAt(0) === hasZerosAt(1)) return null;
  return hasZerosAt(1) ? 'utf-16le' : 'utf-16be';
}
