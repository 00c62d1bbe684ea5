import { readFileSync } from 'node:fs';
import { join } from 'node:path';

/**
 * Reads the kinds of a union from its declaration in `src/cluster`, so that a test notices a new kind without a type check.
 * They are the values of `kind`, or else all of the declaration's strings.
 */
export function declaredKinds(file: string, type: string): string[] {
  const source = readFileSync(join(import.meta.dirname, '../../src/cluster', file), 'utf8');
  const code = source.replaceAll(/\/\*[^]*?\*\/|\/\/.*/g, '');
  const [declaration = ''] = new RegExp(`\\btype ${type} =[^]*?(?=\\n[a-z]|$)`).exec(code) ?? [];
  const kinds = declaration.match(/(?<=\bkind: ')\w+/g) ?? declaration.match(/(?<=')\w+(?=')/g);
  if (kinds === null) throw new Error(`${file} declares no union ${type}.`);
  return kinds;
}
