import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { isFile } from '@circlet/common';

/** Matches `from './x'`, `import './x'`, `import('./x')` and `require('./x')`, and also `/x`, `file:///x` and `#x`. */
const LOCAL_IMPORT = /\b(?:from|import|require)\s*\(?\s*['"]((?:\.{0,2}\/|file:|#)[^'"\n]+)['"]/g;

/**
 * Hashes a module and the files that it imports by relative path. The result does not depend on where the files lie, nor on their
 * line endings. Installed packages and files that the module reads are not covered.
 */
export function sourceHash(entry: string): string {
  return hashOfImports(entry, (file, specifier) =>
    specifier.startsWith('.') ? resolve(dirname(file), specifier) : null,
  );
}

/**
 * Also covers the local files that only Node's resolver finds: absolute paths, `#` imports, and names without an
 * extension. Stored runs hold {@link sourceHash}, which therefore cannot follow those.
 */
export function fullSourceHash(entry: string): string {
  return hashOfImports(entry, (file, specifier) => {
    try {
      return specifier.startsWith('file:') ? fileURLToPath(specifier) : createRequire(file).resolve(specifier);
    } catch {
      return null; // The text only looks like an import, or the import is optional.
    }
  });
}

function hashOfImports(entry: string, locate: (file: string, specifier: string) => string | null): string {
  const files = new Set([entry]);
  const texts: string[] = [];
  // The loop also visits the files that it adds to the set, so this is a breadth-first search.
  for (const file of files) {
    const text = readFileSync(file, 'utf8').replaceAll('\r\n', '\n');
    texts.push(text);
    for (const [, specifier = ''] of text.matchAll(LOCAL_IMPORT)) {
      const imported = locate(file, specifier);
      if (imported !== null && isFile(imported)) files.add(imported);
    }
  }
  return hashOf(texts);
}

/** Returns 64 bits of SHA-256: the hash guards against accidents, and people read it in messages. */
export function hashOf(texts: readonly string[]): string {
  return createHash('sha256').update(JSON.stringify(texts)).digest('hex').slice(0, 16);
}
