import { existsSync, readFileSync } from 'node:fs';
import { dirname, relative, resolve, sep } from 'node:path';
import ts from 'typescript';

/** Maps the text of a file to its imports, so that an edited file is scanned again and no other is. */
const scanned = new Map();

/** Returns the relative imports and re-exports of a file. Type-only and dynamic ones count. */
function importsOf(file, text) {
  if (!scanned.has(text)) scanned.set(text, ts.preProcessFile(text).importedFiles);
  return scanned
    .get(text)
    .filter(({ fileName }) => fileName.startsWith('.') && fileName.endsWith('.ts'))
    .map(({ fileName, pos }) => ({ target: resolve(dirname(file), fileName), pos }));
}

/** Returns a chain of imports from `file` to `goal`, or null. */
function chainTo(goal, file, visited) {
  if (file === goal) return [file];
  if (visited.has(file) || !existsSync(file)) return null;
  visited.add(file);
  for (const { target } of importsOf(file, readFileSync(file, 'utf8'))) {
    const rest = chainTo(goal, target, visited);
    if (rest !== null) return [file, ...rest];
  }
  return null;
}

/** An ESLint rule against import cycles within a project. Knip's check of cycles skips type-only imports. */
export const noCycle = {
  meta: { type: 'problem', schema: [], messages: { cycle: 'This import closes a cycle: {{chain}}.' } },
  create: (context) => ({
    Program() {
      const { filename, sourceCode } = context;
      const visited = new Set();
      for (const { target, pos } of importsOf(filename, sourceCode.text)) {
        const files = chainTo(filename, target, visited);
        if (files === null) continue;
        const chain = files.map((file) => relative(dirname(filename), file)).join(' → ');
        context.report({ loc: sourceCode.getLocFromIndex(pos), messageId: 'cycle', data: { chain } });
      }
    },
  }),
};

/**
 * An ESLint rule that keeps the folders of one `src` in layers. Its option lists them from top to bottom, and each may import only
 * those below it. A file directly in `src` is listed by its name without `.ts`, and a subfolder may be listed apart from its parent.
 */
export const folderOrder = {
  meta: {
    type: 'problem',
    schema: [{ type: 'array', items: { type: 'string' } }],
    messages: {
      unlisted: "'{{from}}' is not in the order of folders. Add it in eslint.config.js.",
      upward: "'{{from}}' may not import '{{to}}', which is above it in eslint.config.js. Move the shared code down.",
    },
  },
  create: (context) => ({
    Program(node) {
      const { filename, sourceCode } = context;
      const [order] = context.options;
      const root = filename.slice(0, filename.lastIndexOf(`${sep}src${sep}`)) + `${sep}src`;
      const folderOf = (file) => {
        const [top, inner] = relative(root, file).replace(/\.ts$/, '').split(sep);
        return order.includes(`${top}/${inner}`) ? `${top}/${inner}` : top;
      };
      const from = folderOf(filename);
      if (!order.includes(from)) return context.report({ node, messageId: 'unlisted', data: { from } });
      for (const { target, pos } of importsOf(filename, sourceCode.text)) {
        const to = folderOf(target);
        if (!order.slice(0, order.indexOf(from)).includes(to)) continue;
        context.report({ loc: sourceCode.getLocFromIndex(pos), messageId: 'upward', data: { from, to } });
      }
    },
  }),
};
