import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import { isFile } from '@circlet/common';

/** Matches `from './x'`, `import './x'`, `import('./x')` and `require('./x')`. */
const RELATIVE_IMPORT = /\b(?:from|import|require)\s*\(?\s*['"](\.\.?\/[^'"\n]+)['"]/g;

/**
 * Hashes a module and the files that it imports by relative path. The result does not depend on where the files lie, nor on their
 * line endings. Installed packages and files that the module reads are not covered.
 */
export function sourceHash(entry: string): string {
  const files = new Set([entry]);
  const texts: string[] = [];
  for (const file of files) {
    const text = readFileSync(file, 'utf8').replaceAll('\r\n', '\n');
    texts.push(text);
    for (const [, specifier = ''] of text.matchAll(RELATIVE_IMPORT)) {
      const imported = resolve(dirname(file), specifier);
      if (isFile(imported)) files.add(imported);
    }
  }
  return hashOf(texts);
}

/** Returns 64 bits of SHA-256: the hash guards against accidents, and people read it in messages. */
export function hashOf(texts: readonly string[]): string {
  return createHash('sha256').update(JSON.stringify(texts)).digest('hex').slice(0, 16);
}
