import { execFileSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, it } from 'vitest';
import { parse } from 'yaml';
import { anchors, documents, files, read, root } from './support/markdown.ts';

/** The guides name these files, which runs or users write. */
const EXPLAINED = [
  'recipe.yaml',
  'products.yaml',
  'mine.yaml',
  'pull-push.mjs',
  'run.json',
  'state.json',
  'report.json',
  'history.json',
  'earlier-events.jsonl',
  'events.jsonl',
  'refused.jsonl',
  'profile.json',
  'trained-on.json',
  'trace.json',
  'runs/doctor-TIME.md',
  'mlflow.json',
  'earlier-events.jsonl',
  'ledger.jsonl',
  'flight-record-N.json',
  'replicas-step-N.json',
  'FILE.items.jsonl',
  'FILE.broken.jsonl',
  'FILE.json',
  'prepared.json',
  'classes.jsonl',
  'broken.jsonl',
  'duplicates.jsonl',
  'doubtful-faces.json',
  'config.json',
  'preprocessor_config.json',
  'processor_config.json',
  'open_clip_config.json',
  'preprocess_cfg.json',
  'pnpm-workspace.yaml',
];

const ENDING = '\\.(?:ts|js|mjs|json|jsonl|yaml|proto|py|md)';

/** `ring.ts`, `src/vote.ts`: the end of a path between backticks; and whole paths anywhere: packages/loss/src/circle-loss.ts. */
const FILE = new RegExp(
  `(?<=\`)[\\w@./-]+${ENDING}(?=\`)|\\b(?:packages|apps|tools|test|docs)/[\\w./-]+${ENDING}\\b`,
  'g',
);

/** A program is named as it is started: built. */
function sourceOf(name: string): string {
  return name.includes('/dist/') ? name.replace('/dist/', '/src/').replace(/\.js$/, '.ts') : name;
}

function links(text: string): string[] {
  return [...text.matchAll(/(?:\]\(|src=")(?!https?:)([^)"]+)/g)].map(([, target = '']) => target);
}

/** Tells whether the file that a link in `page` names exists, and has the link's heading. */
function leadsSomewhere(page: string, link: string): boolean {
  const [path = '', anchor] = link.split('#');
  const target = path === '' ? page : join(dirname(page), path);
  if (!existsSync(join(root, target))) return false;
  // TypeDoc checks its own anchors.
  if (anchor === undefined || !target.endsWith('.md') || page.startsWith('docs/reference/api/')) return true;
  return anchors(read(target)).includes(anchor);
}

it.each(documents)('%s names files that exist, and its links lead somewhere', (document) => {
  const text = read(document);
  const isThere = (name: string): boolean =>
    EXPLAINED.includes(name) || files.some((file) => file === name || file.endsWith(`/${name}`));
  // The generated reference quotes the code's own help, which names users' files.
  const named = document.startsWith('docs/reference/') ? [] : (text.match(FILE) ?? []);
  expect(named.map(sourceOf).filter((name) => !isThere(name))).toEqual([]);
  expect(links(text).filter((link) => !leadsSomewhere(document, link))).toEqual([]);
});

it('finds every page that a message, comment or alert names', () => {
  const named = files
    .filter((file) => /\.(ts|mjs|ya?ml|sbatch|proto|html)$/.test(file) && !file.startsWith('test/docs/'))
    .flatMap((file) =>
      (read(file).match(/(?<![\w/])docs\/[\w/-]+\.md(#[\w-]+)?/g) ?? []).map((link) => ({ file, link })),
    );
  expect(named.length).toBeGreaterThan(20);
  expect(named.filter(({ link }) => !leadsSomewhere('README.md', link))).toEqual([]);
});

it('docs/contribute/architecture.md names functions that the sources have', () => {
  const sources = files
    .filter((file) => /^(?:packages|apps)\/.+\/src\/.*\.ts$/.test(file))
    .map((file) => read(file))
    .join('\n');
  const text = read('docs/contribute/architecture.md');
  const names = [...text.matchAll(/`(?:\w+\.)?([a-zA-Z]\w+)`/g)]
    .map(([, name]) => name ?? '')
    .filter((name) => name !== 'ts');
  expect(names.length).toBeGreaterThan(20);
  expect(names.filter((name) => !new RegExp(`\\b${name}\\b`).test(sources))).toEqual([]);
});

it('finds the documents, and files in them', () => {
  expect(documents.length).toBeGreaterThan(20);
  const named = read('docs/contribute/architecture.md').match(FILE);
  expect(named).toEqual(expect.arrayContaining(['collective-graph.ts', 'packages/runtime/tensorflow/src/engine.ts']));
});

it('has every group of long tests in the matrix of the GitHub workflow', () => {
  const groups = execFileSync(process.execPath, [join(root, '.ci/turns.mjs'), 'names'], { encoding: 'utf8' }).match(
    /.+/g,
  );
  expect(parse(read('.github/workflows/ci.yml'))).toHaveProperty('jobs.run.strategy.matrix.part', [
    'checks',
    'tests',
    ...(groups ?? []),
  ]);
});
