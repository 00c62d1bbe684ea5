import { mkdirSync, realpathSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join, sep } from 'node:path';
import { DataError, openFolder } from '@circlet/data';
import { type FuzzedParser, assertInvariant, SMALL } from '../fuzzed-parser.ts';
import type { Random } from '../../random.ts';

/**
 * An input describes a folder with one tab-separated line for each entry: `file PATH`, `folder PATH` or `link PATH
 * TARGET`.
 */
const NAMES: readonly string[] = [
  ...[
    'a',
    'b',
    'c',
    '1.png',
    '2.JPG',
    '3.pgm',
    'x.txt',
    '.hidden',
    '.1.png',
    '__MACOSX',
    '__proto__',
    'constructor',
    '...',
    ' ',
  ],
  ...[
    '\u001b[2J.png',
    'a\rb.png',
    'Größe.png',
    '\u202egnp',
    'n'.repeat(255),
    `${'n'.repeat(251)}.png`,
    '1.png.',
    'png',
    '0001.png',
  ],
];
const TARGETS: readonly string[] = [
  '.',
  '..',
  '../..',
  '../a',
  '../b',
  'a',
  'b',
  '../outside',
  'missing',
  '../self',
  'self',
  '1.png/x',
  './../.',
];

export const folderParser: FuzzedParser = {
  name: 'folder',
  reads: 'folder of images: names and links',
  sources: ['formats/folder', 'core/data-folder', 'core/build-index', 'core/label-images'].map(
    (name) => `/packages/data/dist/${name}.js`,
  ),
  inputs: 2_000,
  limits: { ...SMALL, ms: 4_000 },
  open(place) {
    const root = join(place, 'in', 'data');
    mkdirSync(join(place, 'in', 'outside', 'z'), { recursive: true });
    writeFileSync(join(place, 'in', 'outside', 'z', 'secret.png'), 'x');
    return {
      make: layoutOf,
      isPastHeader: (_input, error) => !(error instanceof Error && error.message.includes('found none')),
      async feed(input) {
        rmSync(root, { recursive: true, force: true });
        mkdirSync(root, { recursive: true });
        for (const line of Buffer.from(input).toString().split('\n')) build(root, line);
        const outsideLinks = input.length % 3 === 0;
        await using dataset = await openFolder(root, { allowEmptyClasses: input.length % 2 === 0, outsideLinks });
        const realRoot = realpathSync(root);
        dataset.items.forEach((item, index) => {
          const location = dataset.locate(index);
          assertInvariant(
            location.kind === 'file' && location.path.startsWith(`${root}${sep}`),
            'an image lies outside the folder',
          );
          assertInvariant(
            outsideLinks || realpathSync(location.path).startsWith(`${realRoot}${sep}`),
            'a link leads out of the folder',
          );
          assertInvariant(!item.id.split('/').includes('..'), 'a name leads out of the folder');
          assertInvariant(item.classIndex < dataset.classes.length, 'an image has no class');
        });
      },
      isDocumented: (error) => error instanceof DataError,
    };
  },
};

function layoutOf(random: Random): Buffer {
  const path = (): string => Array.from({ length: 1 + random.below(4) }, () => random.pick(NAMES)).join('/');
  const lines = Array.from({ length: 2 + random.below(12) }, () =>
    random.pick([
      () => `file\t${path()}`,
      () => `file\t${random.pick(['a', 'b', 'a/c'])}/${random.pick(NAMES)}`,
      () => `folder\t${path()}`,
      () => `link\t${path()}\t${random.pick(TARGETS)}`,
      () => `link\t${random.pick(['a', 'b', 'self', 'a/b', 'b/a'])}\t${random.pick(TARGETS)}`,
    ])(),
  );
  // Each level is reachable by two links, so a walk that follows all paths would take exponential time.
  if (random.isTrue(0.05)) {
    for (let level = 0; level < 40; level++) {
      lines.push(`link\tl${level}/x\t../l${level + 1}`, `link\tl${level}/y\t../l${level + 1}`);
    }
    lines.push('file\tl40/1.png');
  }
  return Buffer.from(lines.join('\n'));
}

/** Creates one entry, and skips it if the file system rejects it. */
function build(root: string, line: string): void {
  const [kind, path = '', target = ''] = line.split('\t');
  // Nothing is created through a link, so that everything stays inside the root.
  const full = join(root, path);
  if (!full.startsWith(`${root}${sep}`)) return;
  try {
    mkdirSync(kind === 'folder' ? full : dirname(full), { recursive: true });
    if (kind === 'file') writeFileSync(full, 'x');
    if (kind === 'link') symlinkSync(target, full);
  } catch {
    // The name is too long, or a file is in the way.
  }
}
