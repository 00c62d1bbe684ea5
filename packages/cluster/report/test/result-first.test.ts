import { describe, expect, it } from 'vitest';
import { composeReport } from '../src/compose-report.ts';
import type { RunFacts } from '../src/run-facts.ts';
import { runOf, STYLE_SHEET } from './support/run.ts';

const pageOf = (facts: Partial<RunFacts>): string =>
  composeReport([runOf('a', facts)], { styleSheet: STYLE_SHEET, hourlyPrice: null, made: 'Made now.' }).page;

describe('the report', () => {
  it('shows the metrics and both baselines before the curves and the setup', () => {
    const page = pageOf({ pretrained: { recallAt1: 0.411 } });
    const parts = ['pretrained 0.411, raw pixels 0.327', '<h2>Results', 'aria-label="Curves"', '<h2>Training setup'];
    const places = parts.map((part) => page.indexOf(part));
    expect(places).not.toContain(-1);
    expect(places).toEqual(places.toSorted((a, b) => a - b));
  });

  it('shows every convention, and none of their identifiers', () => {
    const page = pageOf({
      conventions: [
        'loneQueries: left out of all means',
        'trainedClasses: 2 of the 5 evaluated classes were also trained, on other images',
        'someNewRule: keeps its text',
        'copies: `circlet inspect` lists copies',
      ],
    });
    expect(page).not.toMatch(/loneQueries|trainedClasses|someNewRule|`/);
    expect(page).toContain('<code>circlet inspect</code> lists');
    for (const text of ['no gallery image of its class', '2 of the 5', 'Some new rule: keeps its text']) {
      expect(page).toContain(text);
    }
  });
});
