import { readdirSync, readFileSync } from 'node:fs';
import { join, relative } from 'node:path';

export const root: string = join(import.meta.dirname, '../../..');

/** These folders are built, installed or written by runs. */
const NOT_OURS = /^(node_modules|dist|commonjs|runs|coverage|\.(?!ci$).*)$/;

function filesBelow(folder: string): string[] {
  return readdirSync(folder, { withFileTypes: true }).flatMap((entry) => {
    const path = join(folder, entry.name);
    if (entry.isDirectory()) return NOT_OURS.test(entry.name) ? [] : filesBelow(path);
    return [relative(root, path)];
  });
}

/** Every file of the repository, relative to its root. */
export const files: readonly string[] = filesBelow(root);

export const documents: readonly string[] = files.filter((file) => file.endsWith('.md'));

export const handWritten: readonly string[] = documents.filter((file) => !file.startsWith('docs/reference/'));

export function read(file: string): string {
  return readFileSync(join(root, file), 'utf8');
}

/** Returns the content of a page's fenced code blocks in one language. */
export function codeBlocks(text: string, language: string): string[] {
  return [...text.matchAll(/^```(\w*)\n(.*?)^```/gms)].flatMap(([, tag, code = '']) =>
    tag === language ? [code] : [],
  );
}

/** Returns the anchors that GitHub makes of a page's headings. */
export function anchors(text: string): string[] {
  return [...text.replaceAll(/^```.*?^```/gms, '').matchAll(/^#+ (.*)$/gm)].map(([, heading = '']) =>
    heading
      .toLowerCase()
      .replaceAll(/[^\p{L}\p{N} _-]/gu, '')
      .replaceAll(' ', '-'),
  );
}

/** Splits a line into words as a shell does, for the quoting that the guides use. A comment or an operator ends it. */
function shellWords(line: string): string[] {
  const words = line.match(/(?:'[^']*'|"[^"]*"|\S)+/g) ?? [];
  const end = words.findIndex((word) => /^(#|&|\||>|;)/.test(word));
  return words.slice(0, end < 0 ? undefined : end).map((word) => word.replaceAll(/'([^']*)'|"([^"]*)"/g, '$1$2'));
}

/** The pages of all launchers use the variable that this page sets. */
const SHARED_VARIABLE = /^BATCH=.*$/m.exec(read('docs/scale/multi-node.md'))?.[0] ?? '';

/** Returns the lines of a page's fenced and indented shell blocks, with continued lines joined and variables replaced. */
export function shellLines(text: string): string[] {
  const indented = text.replaceAll(/^```.*?^```/gms, '').match(/^ {4}.*\n/gm) ?? [];
  return [...codeBlocks(text, 'sh'), ...codeBlocks(text, 'bash'), indented.join('')].flatMap((block) => {
    const joined = block.replaceAll(/\\\n */g, ' ');
    // A loop's variable stands for its first value.
    const assignments = [
      ...`${SHARED_VARIABLE}\n${joined}`.matchAll(/^(\w+)="(.*)"$/gm),
      ...joined.matchAll(/\bfor (\w+) in ([^\s;]+)/g),
    ];
    const variables = new Map(assignments.map(([, name, value]) => [name, value]));
    return joined.replaceAll(/\$(\w+)/g, (all, name: string) => variables.get(name) ?? all).split('\n');
  });
}

/** Returns the arguments of every call of `circlet`, or of a command's Nx target, in a page's shell blocks. */
export function circletCommands(text: string): string[][] {
  // The shipped Slurm script passes its arguments to `circlet launch`, unless they begin with `train`.
  const calls = shellLines(text)
    .join('\n')
    .replaceAll(/nx run (?:coordinator|worker):([\w-]+):([\w-]+)/g, 'circlet $1 --recipe=$2')
    .replaceAll(/nx run (?:coordinator|worker):(?!pictures)/g, 'circlet ')
    .replaceAll(/\S*train\.sbatch train /g, 'circlet train ')
    .replaceAll(/\S*train\.sbatch/g, 'circlet launch')
    .matchAll(/^(?:[^#\n]*? )?circlet ([a-z].*)$/gm);
  return [...calls].map(([, rest = '']) => shellWords(rest));
}
