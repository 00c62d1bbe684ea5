import type { Picture } from '../chart/picture.ts';
import { markup, type Markup } from '../markup.ts';
import { figure as formatNumber, score as formatScore } from '../numbers.ts';
import { figureOf, pageOf } from '../page/frame.ts';
import { runTable } from '../page/table.ts';
import { endOf } from './balance-pictures.ts';
import type { FigureFacts, GradientFacts, Sweep } from './figure-facts.ts';
import { claims } from './claims.ts';

export interface FiguresPageOptions {
  readonly styleSheet: string;
  /** The footer, which names the program and the time. */
  readonly made: string;
  /** These are the paper's Fig. 2 (gradients), Fig. 3 (Recall@1 over γ and m) and Fig. 4 (s_p and s_n over steps). */
  readonly gradients: Picture;
  readonly robustness: readonly Picture[];
  readonly balance: readonly Picture[];
}

/** Renders a page that redraws the Circle loss paper's figures. s_p and s_n are the positive and negative cosine. */
export function figuresPage(results: FigureFacts, options: FiguresPageOptions): string {
  const { styleSheet, made: footer, gradients, robustness, balance } = options;
  const checkedClaims = claims(results.robustness, results.balance);
  // `facts` describes the training setup as name and value pairs.
  const setup = results.facts.map(({ name, value }) => ({ name, cells: [value] }));
  const content = markup`<header class="top"><h1>The figures of the Circle loss paper</h1><p class="about">Sun et al., Circle Loss: A Unified Perspective of Pair Similarity Optimization, CVPR 2020: Fig. 2, 3 and 4, drawn from the losses and runs of Circlet.</p></header>
<main>
${checkedClaims.length === 0 ? null : markup`<section class="card"><h2>The paper’s claims, checked against these runs</h2><ul>${checkedClaims.map((text) => markup`<li>${text}</li>`)}</ul><p class="aside">Each result comes from one run with one seed. Before you trust a difference, repeat it with --set=seed=2 in another folder.</p></section>`}
${section('Fig. 2: gradients', [gradients])}
${gradientTable(results.gradients)}
${section('Fig. 3: robustness', robustness)}
${results.robustness.map(sweepTable)}
${section('Fig. 4: similarities over training', balance)}
${balanceTable(results)}
${missing(results.missing)}
${setup.length === 0 ? null : markup`<section class="card"><h2>Training setup</h2>${runTable('Training setup', [], setup)}</section>`}
</main>`;
  return pageOf({ title: 'Figures of the Circle loss paper', styleSheet, made: footer, content });
}

function section(label: string, pictures: readonly Picture[]): Markup | null {
  if (pictures.length === 0) return null;
  const isWide = pictures.length === 1;
  return markup`<section aria-label="${label}"${isWide ? null : markup` class="pair"`}>${pictures.map((picture) =>
    figureOf({ ...picture, title: `${label.split(':')[0] ?? ''}: ${picture.title}` }),
  )}</section>`;
}

/** Tabulates each loss's gradients at a few marked points of the (s_n, s_p) plane. */
function gradientTable({ states, losses }: GradientFacts): Markup {
  // A loss's `atStates` holds ∂L/∂s_p (`positive`) and ∂L/∂s_n (`negative`) for each of these points.
  const rows = states.flatMap(({ name, positive, negative }, index) => {
    const state = `${name}: s_n ${formatNumber(negative)}, s_p ${formatNumber(positive)}`;
    return [
      {
        name: `−∂L/∂s_p at ${state}`,
        cells: losses.map(({ atStates: gradients }) => formatNumber(-(gradients.positive[index] ?? NaN))),
      },
      {
        name: `∂L/∂s_n at ${state}`,
        cells: losses.map(({ atStates: gradients }) => formatNumber(gradients.negative[index])),
      },
    ];
  });
  return markup`<section class="card"><h2>Gradients at single states</h2>${runTable('Gradients at single states', losses, rows)}<p class="aside">The gradients come from automatic differentiation of the training losses, with one positive and one negative. The triplet loss takes Euclidean distances of unit vectors, whose gradient with respect to a cosine is one over the distance; the paper draws it on cosines.</p></section>`;
}

function sweepTable({ parameter, lines }: Sweep): Markup | null {
  const values = [...new Set(lines.flatMap(({ points }) => points.map(({ value }) => value)))].sort((a, b) => a - b);
  if (values.length === 0) return null;
  const label = parameter === 'gamma' ? 'γ' : 'm';
  const caption = `Recall@1 over ${label}`;
  const rows = values.map((value) => ({
    name: `${label} ${formatNumber(value)}`,
    cells: lines.map(({ points }) => formatScore(points.find((point) => point.value === value)?.recallAt1)),
  }));
  return markup`<section class="card"><h2>${caption}</h2>${runTable(caption, lines, rows)}</section>`;
}

function balanceTable({ balance }: FigureFacts): Markup | null {
  const runs = balance.flatMap((panel) => panel.runs);
  if (runs.length === 0) return null;
  const rows: readonly (readonly [string, (run: (typeof runs)[number]) => number])[] = [
    ['s_p, mean of the last tenth of steps', (run) => endOf(run).meanPositive],
    ['s_n, likewise', (run) => endOf(run).meanNegative],
    ['s_p − s_n', (run) => endOf(run).meanPositive - endOf(run).meanNegative],
    ['Recall@1 on held-out classes', (run) => run.recallAt1],
    ['mAP@R', (run) => run.mapAtR],
  ];
  return markup`<section class="card"><h2>Where training ends</h2>${runTable(
    'Where training ends',
    runs,
    rows.map(([name, of]) => ({ name, cells: runs.map((run) => formatScore(of(run))) })),
  )}<p class="aside">Class-level losses compare an image with class weights, pair-level ones with images: their s_p and s_n are not the same thing, so each kind has a picture of its own.</p></section>`;
}

function missing(names: readonly string[]): Markup | null {
  if (names.length === 0) return null;
  return markup`<section class="card"><h2>Not trained yet</h2><p class="aside">${names.join(' · ')}</p></section>`;
}
