import { fieldChart, type FieldChart } from '../chart/field-chart.ts';
import type { Picture } from '../chart/picture.ts';
import { svgFile } from '../chart/svg.ts';
import type { ComposedReport, ComposeOptions } from '../compose-report.ts';
import { figure } from '../numbers.ts';
import { filePalette } from '../palette.ts';
import { balancePictures } from './balance-pictures.ts';
import type { FigureFacts, GradientFacts } from './figure-facts.ts';
import { figuresPage } from './figures-page.ts';
import { robustnessPictures } from './robustness-pictures.ts';

/** Builds the HTML page of `circlet figures`, which redraws the Circle loss paper's figures, and an SVG of each. */
export function composeFigures(
  facts: FigureFacts,
  options: Pick<ComposeOptions, 'styleSheet' | 'made'>,
): ComposedReport {
  const gradients = gradientPicture(facts.gradients);
  const robustness = robustnessPictures(facts.robustness);
  const balance = balancePictures(facts.balance);
  const palette = filePalette(options.styleSheet);
  return {
    page: figuresPage(facts, { ...options, gradients, robustness, balance }),
    pictures: [gradients, ...robustness, ...balance].map((one) => ({ name: one.name, svg: svgFile(one, palette) })),
  };
}

/**
 * Plots Fig. 2 of the Circle loss paper: heat maps of each loss's gradient with respect to the positive (s_p) and the
 * negative (s_n) cosine. `states` are marked points. `recall` and `loss` are only names of the palette's colors.
 */
function gradientPicture({ states, losses }: GradientFacts): Picture {
  const [state] = states;
  const descriptions = losses.map(({ name, atStates: { positive, negative } }) => {
    return `${name} ${figure(-(positive[0] ?? NaN))} and ${figure(negative[0])}`;
  });
  const chart: FieldChart = {
    columns: losses.map(({ name, map: { positive, negative } }) => ({
      title: name,
      fields: [
        { values: positive.map((value) => -value), colour: 'recall' },
        { values: negative, colour: 'loss' },
      ],
    })),
    rowTitles: ['−∂L/∂s_p', '∂L/∂s_n'],
    axes: ['s_n', 's_p'],
    marks: states.map(({ name, positive, negative }) => ({ name, x: negative, y: positive })),
  };
  return {
    name: 'gradients',
    title: 'Gradients of losses over s_n and s_p',
    summary: `−∂L/∂s_p and ∂L/∂s_n at ${state?.name ?? ''} (s_n ${figure(state?.negative)}, s_p ${figure(state?.positive)}): ${descriptions.join('; ')}.`,
    draw: (palette) => fieldChart(chart, palette),
  };
}
