import { type FieldChart, fieldChart } from '../chart/field-chart.ts';
import type { Picture } from '../chart/picture.ts';
import { figure } from '../numbers.ts';
import type { GradientFacts } from './figure-facts.ts';

/**
 * Plots Fig. 2 of the Circle loss paper: heat maps of each loss's gradient with respect to the positive (s_p) and the
 * negative (s_n) cosine. `states` are marked points. `recall` and `loss` are only names of the palette's colors.
 */
export function gradientPicture({ states, losses }: GradientFacts): Picture {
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
