import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { ENVIRONMENT_VARIABLES } from '../../apps/coordinator/src/cli/environment-variables.ts';
import { ERROR_CODES } from '../../apps/coordinator/src/error-codes.ts';
import { projectFolders } from '../../tools/nx-plugin/workspace.mjs';

const root = join(import.meta.dirname, '../..');
/** A whole code; not the beginning of one, as in a type `CIRCLET_DATA_${string}`. */
const codePattern = /CIRCLET_[A-Z0-9]+(?:_[A-Z0-9]+)+(?!\w)/g;

function sourceFiles(folder: string): string[] {
  return readdirSync(folder, { withFileTypes: true, recursive: true })
    .filter((entry) => entry.isFile() && entry.name.endsWith('.ts') && !entry.parentPath.includes('generated'))
    .map((entry) => join(entry.parentPath, entry.name));
}

/** Maps each code to a file that gives it to an error, or to an HTTP status. */
function codesInSources(): Map<string, string> {
  const codes = new Map<string, string>();
  for (const project of projectFolders()) {
    for (const file of sourceFiles(join(root, project, 'src'))) {
      for (const [, code] of readFileSync(file, 'utf8').matchAll(
        /(?:code(?:: string)? =|code:|refuse\(.*,|\d{3}:|\?\?) '(CIRCLET_[A-Z0-9_]+)'/g,
      )) {
        codes.set(code ?? '', file);
      }
    }
  }
  return codes;
}

describe('the table in apps/coordinator/src/error-codes.ts', () => {
  const inSources = codesInSources();

  it('finds the codes it is to compare', () => {
    expect(inSources.size).toBeGreaterThan(20);
  });

  it('has exactly the codes of the sources', () => {
    expect([...ERROR_CODES].toSorted()).toEqual([...inSources.keys()].toSorted());
  });

  it('misses no code that the sources build in another way', () => {
    const words = projectFolders().flatMap((project) =>
      sourceFiles(join(root, project, 'src')).flatMap((file) => readFileSync(file, 'utf8').match(codePattern) ?? []),
    );
    expect([...new Set(words)].filter((word) => !inSources.has(word) && !(word in ENVIRONMENT_VARIABLES))).toEqual([]);
  });
});
