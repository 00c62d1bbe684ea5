import { markup, type Markup } from '../markup.ts';
import { counted, score } from '../numbers.ts';
import { rawPixelsOf } from '../raw-pixels.ts';
import type { RunFacts } from '../run-facts.ts';
import { conventionItems } from './conventions.ts';
import { runTable } from './table.ts';

/** Shows the verification metrics over all pairs of held-out images, and how they are computed. */
export function embeddingSection(runs: readonly RunFacts[]): Markup {
  const known = runs.flatMap(({ name, summary }) => (summary === null ? [] : [{ name, summary }]));
  const [first] = known;
  if (first === undefined) {
    return markup`<section class="card"><h2>Verification on held-out images</h2><p class="aside">Run <code>circlet report</code> to compute the ROC and CMC curves, similarity distributions, embedding maps and retrievals from the run’s model.</p></section>`;
  }
  const columns = [
    ...known.map(({ name, summary }) => ({ name: runs.length === 1 ? 'this model' : name, scores: summary.scores })),
    ...rawPixelsOf(known.map(({ name, summary: { rawPixels } }) => ({ name, rawPixels }))),
  ];
  const rows = [
    { name: 'Area under the ROC curve', cells: columns.map(({ scores }) => score(scores.rocAuc)) },
    { name: 'Equal error rate', cells: columns.map(({ scores }) => score(scores.equalErrorRate)) },
    ...first.summary.scores.tarAtFar.map(({ far }, index) => ({
      name: `TAR at FAR ${far.toExponential(0)}`,
      cells: columns.map(({ scores }) => {
        const entry = scores.tarAtFar[index];
        return `${score(entry?.tar)}${entry?.resolvable === false ? ' (too few pairs)' : ''}`;
      }),
    })),
  ];
  const { images, ofImages, classes, scores } = first.summary;
  const sampled = images < ofImages ? `, sampled from ${ofImages.toLocaleString('en')} images` : '';
  return markup`<section class="card"><h2>Verification on held-out images</h2>${runTable('Verification of all pairs', columns, rows)}<ul class="aside"><li>The table covers ${counted(images, 'image')} of ${counted(classes, 'class', 'classes')}${sampled}.</li>${conventionItems(scores.conventions)}</ul></section>`;
}
