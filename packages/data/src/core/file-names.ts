import { isUtf8 } from 'node:buffer';
import { decodeUtf8OrWindows } from '@circlet/common';
import type { ReaderVersion } from './reader-version.ts';

const WITH_HEIC = /\.(?:a?png|p?jpe?g|jpe|jf?if|pjp|mpo|pgm|ppm|pnm|webp|gif|tiff?|bmp|dib|avif|hei[cf]|hif)$/i;

/** These extensions count as images in each version of the file-reading rules. The contents decide the real format. */
const IMAGE_EXTENSIONS: Readonly<Record<ReaderVersion, RegExp>> = {
  1: /\.(?:png|jpe?g|pgm|ppm|pnm)$/i,
  2: /\.(?:a?png|p?jpe?g|jpe|jf?if|pjp|mpo|pgm|ppm|pnm|webp|gif|tiff?|bmp|dib|avif)$/i,
  3: WITH_HEIC,
  4: WITH_HEIC,
  5: WITH_HEIC,
  6: WITH_HEIC,
};

/** Image formats that some or all versions do not read. They are reported apart from files that are not images at all. */
const UNSUPPORTED_IMAGE = /\.(?:hei[cf]|hif|jxl|jp2|j2k|pbm|svg|psd|ico|tga|exr|dcm|dng|cr[23]|nef|arw|raf|orf|rw2)$/i;

/** Windows, macOS, file systems, NAS boxes and common tools leave these names in folders. They are in lower case. */
const SYSTEM_NAMES: ReadonlySet<string> = new Set([
  ...['thumbs.db', 'ehthumbs.db', 'desktop.ini', '$recycle.bin', 'recycler', 'system volume information'],
  ...['__macosx', 'icon\r', 'network trash folder', 'temporary items', 'thevolumesettingsfolder', 'lost+found'],
  ...['@eadir', '@tmp', '@sharebin', '#recycle', '#snapshot', '@recycle', '@recently-snapshot', '@__thumb'],
  ...['@transcode', '~snapshot', '__pycache__', 'node_modules', 'wandb', 'mlruns', 'lightning_logs'],
]);
/** Examples are `.git`, `~$labels.xlsx`, `albumartsmall.jpg`, `found.000`, `paxheader` and `a.jpg:zone.identifier`. */
const SYSTEM_NAME_PATTERN = /^(?:\.|~\$|albumart(?:small|_\{).*\.jpg$|found\.\d{3}$|paxheaders?\b)|:zone\.identifier$/;

export function isImageName(path: string, version: ReaderVersion): boolean {
  return IMAGE_EXTENSIONS[version].test(path);
}

export function isUnsupportedImageName(path: string, version: ReaderVersion): boolean {
  return UNSUPPORTED_IMAGE.test(path) && !isImageName(path, version);
}

export function isTableName(path: string): boolean {
  return /\.(?:csv|tsv|jsonl|ndjson|parquet)$/i.test(path);
}

export function isParquetName(path: string): boolean {
  return /\.parquet$/i.test(path);
}

/** Tells whether any part of a path is hidden, or was left by an operating system or a tool. */
export function isSystemFile(path: string, version: ReaderVersion): boolean {
  if (version === 1) return path.split('/').some((part) => part.startsWith('.') || part === '__MACOSX');
  const parts = path.toLowerCase().split('/');
  return parts.some((part) => SYSTEM_NAMES.has(part) || SYSTEM_NAME_PATTERN.test(part));
}

/** Returns the folder of a path with `/` separators, or '' at the top. */
export function parentOf(path: string): string {
  return path.slice(0, Math.max(0, path.lastIndexOf('/')));
}

export function fileNameOf(path: string): string {
  return path.slice(path.lastIndexOf('/') + 1);
}

const NOT_ASCII = /[\x80-\xff]/g;
/** This matches the stand-in for a byte that is not UTF-8, which {@link nameOfBytes} makes. */
const ESCAPED_BYTE = /[\udc80-\udcff]/u;

/**
 * Turns the bytes of a name, given as Latin-1 text, into a string without losing any. In a name that is not UTF-8, byte b ≥ 0x80
 * becomes the lone surrogate U+DC00 + b, as in Python. {@link systemPath} restores the bytes.
 */
export function nameOfBytes(latin1: string): string {
  if (latin1.search(NOT_ASCII) < 0) return latin1;
  const bytes = Buffer.from(latin1, 'latin1');
  if (isUtf8(bytes)) return bytes.toString('utf8');
  return latin1.replace(NOT_ASCII, (byte) => String.fromCharCode(0xdc00 + byte.charCodeAt(0)));
}

/** Returns what `node:fs` needs to open a path that may contain names from {@link nameOfBytes}. */
export function systemPath(path: string): string | Buffer {
  return ESCAPED_BYTE.test(path) ? bytesOf(path) : path;
}

/** Returns a path for people to read. Names that are not UTF-8 are shown as Windows-1252. */
export function printablePath(path: string): string {
  if (!ESCAPED_BYTE.test(path)) return path;
  return path.replace(/[^/]+/g, (name) => decodeUtf8OrWindows(bytesOf(name)));
}

function bytesOf(text: string): Buffer {
  return Buffer.concat(
    Array.from(text, (character) =>
      ESCAPED_BYTE.test(character) ? Buffer.of(character.charCodeAt(0) - 0xdc00) : Buffer.from(character),
    ),
  );
}

/** Drops the `./` and `/` that archivers put before a name, and empty parts. */
export function cleanArchivePath(name: string): string {
  const parts = name.split('/');
  return parts.filter((part) => part !== '' && part !== '.').join('/');
}
