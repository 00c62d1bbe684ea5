import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pageStyle, readGradients } from '@circlet/coordinator/parsers';
import { composeFigures } from '@circlet/report';
import { mutateBytes } from '../byte-mutations.ts';
import { type FuzzedParser, assertInvariant, SMALL } from '../fuzzed-parser.ts';
import { mutateTree, printTree, treeOf } from '../value-tree.ts';

/** This text would become an element of the page if it were not escaped. */
const MARKUP = '<i title="\'">';

const map = { positive: [-1, -0.5, -0.25, 0], negative: [0, 0.25, 0.5, 1] };
const SAMPLE = {
  format: 1,
  states: [{ name: MARKUP, positive: 0.8, negative: 0.2 }],
  losses: [
    { name: 'Circle loss, γ = 256', map, atStates: { positive: [-0.5], negative: [0.5] } },
    { name: MARKUP, map, atStates: { positive: [-1], negative: [1] } },
  ],
};

export const gradientsParser: FuzzedParser = {
  name: 'gradients',
  reads: 'maps of gradients (JSON), and the figures drawn from them',
  sources: [
    '/apps/coordinator/dist/operations/figures/gradients-file.js',
    ...['figures/compose-figures', 'figures/figures-page', 'chart/field-chart'].map(
      (file) => `/packages/cluster/report/dist/${file}.js`,
    ),
  ],
  inputs: 2_000,
  limits: SMALL,
  open(place) {
    const path = join(place, 'gradients.json');
    const tree = treeOf(SAMPLE);
    const style = pageStyle(new Date(0));
    return {
      make(random) {
        if (random.isTrue(0.05)) return Buffer.from(printTree(tree));
        const text = Buffer.from(printTree(mutateTree(tree, random)));
        return random.isTrue(0.1) ? mutateBytes(text, random) : text;
      },
      isPastHeader: (_input, error) => !(error instanceof Error && /not JSON/.test(error.message)),
      feed(input) {
        writeFileSync(path, input);
        const facts = { facts: [], gradients: readGradients(path), robustness: [], balance: [], missing: [] };
        const { page, pictures } = composeFigures(facts, style);
        for (const text of [page, ...pictures.map(({ svg }) => svg)]) {
          assertInvariant(!text.includes('<i '), 'the name of a loss became an element of the page');
        }
      },
      isDocumented: (error) => (error as { code?: unknown }).code === 'CIRCLET_COORDINATOR_USAGE',
    };
  },
};
