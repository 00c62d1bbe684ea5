import { describe, expect, it } from 'vitest';
import { composeReport, MAX_COMPARED_RUNS } from '../src/compose-report.ts';
import { pngOf } from '../src/png.ts';
import { runOf, STYLE_SHEET } from './support/run.ts';
import { summaryOf } from './support/summary.ts';

const options = { styleSheet: STYLE_SHEET, hourlyPrice: null, made: 'Made now.' };
const HOSTILE = `<img src=x onerror=alert(1)>"'&\u0000\ud800`;

describe('the report of a run', () => {
  it('has its figures, curves, scores with conventions, history, speed, cost and recipe', () => {
    const { page, pictures } = composeReport([runOf('20261127-emoji')], { ...options, hourlyPrice: 1.8 });
    for (const said of [
      ...['20261127-emoji', 'Of emoji.', 'Similarity is the cosine', 'split: even index = train', 'name: emoji'],
      ...['0.500', 'raw pixels 0.327', 'Rank 1 was lost.', 'was killed by SIGKILL', '50.0 %', '0.01', '80 % (32 s)'],
      'rank 0: validating</th><td>10 s',
    ]) {
      expect(page).toContain(said);
    }
    const names = ['loss', 'recall', 'speed', 'learning-rate', 'gradient-norm', 'similarities'];
    expect(pictures.map(({ name }) => name)).toEqual(names);
  });

  it.each([true, false])('draws raw pixels only beside scores of the same images: %s', (isSame) => {
    const run = runOf('a');
    const { pictures } = composeReport([{ ...run, curves: { ...run.curves, hasValidationClasses: !isSame } }], options);
    expect(pictures.find(({ name }) => name === 'recall')?.svg.includes('raw pixels')).toBe(isSame);
  });

  it('loads nothing and runs nothing', () => {
    const { page } = composeReport([runOf('a')], options);
    expect(page).toContain('default-src &#39;none&#39;');
    expect(page).not.toMatch(/<script|<link|\son\w+=|@import|url\(|(?:src|href)="(?!#|data:)/);
  });

  it('says that the curves are missing if the run kept no history', () => {
    const run = runOf('a', {}, 0);
    const validations = { step: [], recallAt1: [], recallAt8: [], mapAtR: [] };
    const { page, pictures } = composeReport([{ ...run, steps: 3, curves: { ...run.curves, validations } }], options);
    expect(pictures).toEqual([]);
    expect(page).toContain('kept no history.json');
    expect(page).toContain('Similarity is the cosine');
  });

  it('gives the cause of a failed run', () => {
    const outcome = { kind: 'failed', text: 'no space left' } as const;
    const { page } = composeReport([runOf('a', { outcome, scores: null, rawPixels: null })], options);
    expect(page).toContain('no space left');
    expect(page).toContain('has not scored its saved model');
  });
});

describe('several runs', () => {
  it('stand side by side with where their recipes differ', () => {
    const { recipe } = runOf('a');
    const other = runOf('b', { recipe: { ...recipe, values: { name: 'emoji', seed: 2 } } });
    const { page, pictures } = composeReport([runOf('a'), other], options);
    expect(page).toContain('2 runs side by side');
    expect(page).toMatch(/<code>seed<\/code><\/th><td><code>1<\/code><\/td><td><code>2<\/code>/);
    expect(pictures.find(({ name }) => name === 'loss')?.svg).toMatch(/>seed=1<\/text>[^]*>seed=2<\/text>/);
  });

  const sweepOf = (recipes: readonly object[]) =>
    recipes.map((values, index) =>
      runOf(`run-${index}`, { recipe: { ...runOf('a').recipe, values }, scores: { recallAt1: index / 100 } }),
    );
  const legendOf = (recipes: readonly object[]) => {
    const svg = composeReport(sweepOf(recipes), options).pictures[0]?.svg ?? '';
    return [...svg.matchAll(/stroke-width="2.5"[^>]*><text[^>]*>([^<]*)/g)].map(([, label]) => label);
  };
  const circle = (gamma: number, margin: number) => ({ losses: [{ kind: 'pair-circle', gamma, margin }] });

  it('are labelled by what differs, and by their folders where nothing does', () => {
    expect(legendOf([circle(32, 0.25), circle(256, 0.4), circle(256, 0.4)])).toEqual([
      'γ=32 m=0.25',
      'γ=256 m=0.4 run-1',
      'γ=256 m=0.4 run-2',
    ]);
    expect(legendOf([circle(32, 0.25), circle(32, 0.25)])).toEqual(['run-0', 'run-1']);
    const triplet = { name: 'other', seed: 2, losses: [{ kind: 'triplet', margin: 0.1 }] };
    expect(legendOf([circle(32, 0.25), triplet])).toEqual(['loss=pair-circle', 'loss=triplet']);
  });

  it('open with a table of all of them, the best first, and plot the best that fit into a chart', () => {
    const recipes = Array.from({ length: 20 }, (_, index) => circle(index, 0.25));
    const { page } = composeReport(sweepOf(recipes), options);
    const [, table = ''] = /<table>(.*?)<\/table>/s.exec(page) ?? [];
    const rows = [...table.matchAll(/<th scope="row">([^<]*)<\/th><td>([^<]*)<\/td><td>([\d.]*)/g)];
    expect(rows).toHaveLength(20);
    expect(rows[0]?.slice(1)).toEqual(['run-19', '19', '0.190']);
    expect(legendOf(recipes)).toEqual(Array.from({ length: 12 }, (_, index) => `γ=${8 + index}`));
  });

  const rowsOf = (...runs: Parameters<typeof runOf>[1][]) => {
    const { page } = composeReport(
      runs.map((run, at) => runOf(`r${at}`, run)),
      options,
    );
    return /<tbody>(.*?)<\/tbody>/s
      .exec(page)![1]!
      .split('<tr>')
      .slice(1)
      .map((row) => row.replace(/(<[^>]*>)+/g, ' ').trim());
  };

  it('are ranked by their held-out scores, and else by their mean accuracy on the sets that they share', () => {
    const run = (scores: Record<string, number>, recallAt1?: number) => ({
      scores: recallAt1 === undefined ? null : { recallAt1 },
      verification: { scores, margins: {} },
    });
    const rows = rowsOf(
      { scores: null },
      run({ lfw: 0.9, cfp: 0.5, easy: 1 }),
      run({ lfw: 0.8, cfp: 0.7 }),
      run({ lfw: 1 }, 0.1),
      run({ lfw: 0.5 }, 0.2),
    );
    expect(rows.map((row) => row.slice(0, 2))).toEqual(['r4', 'r3', 'r2', 'r1', 'r0']);
    expect(rows[2]).toContain('0.800 0.700');
  });

  it('are marked if their images or their code differ, but not for a copy of the data', () => {
    const on = (source: string, hash?: string, selection = 'all') => ({
      scoredImages: { source, selection, ...(hash && { hash }) },
    });
    const same = [on('a', 'x'), on('copy', 'x'), on('a')];
    expect(rowsOf(...same).join()).not.toContain('set');
    const rows = rowsOf(...same, on('a', 'y'), on('a', 'x', 'half'), { ...on('b'), codeHash: 'c0de' });
    expect(rows.map((row) => /set (\d)/.exec(row)?.[1]).join('')).toBe('111234');
    expect(rows.at(-1)).toContain('c0de');
  });

  it('get distinct line styles, up to the limit', () => {
    const runs = Array.from({ length: MAX_COMPARED_RUNS }, (_, index) => runOf(`run-${index}`));
    const svg = composeReport(runs, options).pictures[0]?.svg ?? '';
    const styles = [...svg.matchAll(/stroke="([^"]*)" stroke-width="2.5" stroke-dasharray="([^"]*)"/g)];
    expect(new Set(styles.map(([, colour, dash]) => `${colour} ${dash}`)).size).toBe(MAX_COMPARED_RUNS);
    expect(styles.length).toBe(MAX_COMPARED_RUNS);
  });
});

describe('the raw-pixel baseline', () => {
  const raw = (recallAt1: number, rocAuc: number) => {
    const summary = summaryOf(['a', 'b']);
    return {
      rawPixels: { recallAt1 },
      summary: { ...summary, rawPixels: { ...summary.scores, rocAuc, cmc: [recallAt1] } },
    };
  };
  const textOf = (...runs: Parameters<typeof runOf>[]) =>
    composeReport(
      runs.map((run) => runOf(...run)),
      options,
    );

  it('appears once for runs on the same images', () => {
    const { page } = textOf(['a', raw(0.327, 0.61)], ['b', raw(0.327, 0.61)]);
    expect(page).toContain('raw pixels 0.327');
    expect(page).toContain('raw pixels 0.610.');
    expect(page).not.toContain('raw pixels of');
  });

  it('appears for each run if the images differ', () => {
    const { page, pictures } = textOf(['a', raw(0.327, 0.61)], ['b', raw(0.382, 0.72)]);
    const said = (name: string) => pictures.find((picture) => picture.name === name)?.svg ?? '';
    for (const run of ['a', 'b']) {
      expect(page.match(new RegExp(`<th[^>]*>raw pixels of ${run}<`, 'g'))).toHaveLength(2);
      for (const name of ['recall', 'roc', 'cmc']) expect(said(name)).toContain(`raw pixels of ${run}`);
    }
    expect(page).toContain('raw pixels of a 0.610, raw pixels of b 0.720.');
  });
});

describe('the embedding results', () => {
  const names = ['roc', 'cmc', 'pca', 'umap', 'best', 'worst', 'distributions'];
  const summary = summaryOf([HOSTILE, 'b']);

  it('include tables, curves, maps and retrievals, with each sprite sheet defined once', () => {
    const { page, pictures } = composeReport([runOf('a', { summary })], options);
    expect(pictures.map(({ name }) => name).slice(-names.length)).toEqual(names);
    for (const said of ['0.900', '0.500 (too few pairs)', 'Pairs: each once', 'sampled from 8 images', '50.0 %']) {
      expect(page).toContain(said);
    }
    expect(page.match(/<image id="map-sheet"/g)).toHaveLength(1);
    expect(page.match(/<use href="#map-sheet"/g)).toHaveLength(8);
    expect(page).not.toContain('<img');
  });

  it('are compared with the untrained network and with raw pixels', () => {
    const { page, pictures } = composeReport([runOf('a', { summary })], options);
    expect(page).toContain('Means after training: s_p 0.500, s_n -0.125; before: s_p 0.750, s_n 0.750.');
    expect(page).toContain('Area under the curve: this model 0.900, raw pixels 0.600.');
    const linesOf = (of: typeof summary): number | undefined => {
      const drawn = composeReport([runOf('a', { summary: of })], options).pictures;
      return drawn.find(({ name }) => name === 'distributions')?.svg.match(/stroke-width="2.5"/g)?.length;
    };
    expect([linesOf(summary), linesOf({ ...summary, untrained: null })]).toEqual([4, 2]);
    expect(pictures.find(({ name }) => name === 'distributions')?.svg).toContain('s_p before training');
  });

  it('have the CMC curve of the table, and not that of a sample', () => {
    const captionOf = (changes: object) =>
      composeReport([runOf('a', { summary, scores: { recallAt1: 0.25 }, ...changes })], options).page.match(
        /At rank 10[^<"]*/,
      )?.[0];
    const cmc = { scores: Array(10).fill(0.25), rawPixels: Array(10).fill(0.125) };
    expect(captionOf({ cmc })).toBe('At rank 10: this model 0.250, raw pixels 0.125.');
    expect(captionOf({})).toBeUndefined();
  });

  it('are also standalone files, each with its sprite sheet', async () => {
    for (const { name, svg } of composeReport([runOf('a', { summary })], options).pictures) {
      const uses = [...svg.matchAll(/<use href="#([^"]+)"/g)].map(([, id]) => id);
      for (const id of uses) expect(svg, name).toContain(`<image id="${id}"`);
      if (names.includes(name)) expect((await pngOf(svg)).length, name).toBeGreaterThan(1_000);
    }
  });

  it('of several runs are grouped by kind of figure', () => {
    const runs = [runOf('a', { summary }), runOf('without'), runOf('c', { summary: { ...summary, gallery: null } })];
    const { page, pictures } = composeReport(runs, options);
    const own = ['pca-1', 'pca-3', 'umap-1', 'umap-3', 'best-1', 'worst-1', 'distributions-1', 'distributions-3'];
    expect(pictures.map(({ name }) => name).slice(-2 - own.length)).toEqual(['roc', 'cmc', ...own]);
    expect(page).toContain('UMAP of the embeddings: c');
    // Each map shows its own run's pictures.
    const ids = [...page.matchAll(/<image id="([^"]+)"/g)].map(([, id]) => id);
    expect(ids).toEqual(['map-sheet-1', 'map-sheet-3', 'gallery-sheet-1']);
    expect(pictures.find(({ name }) => name === 'umap-3')?.svg).toContain('<use href="#map-sheet-3"');
  });

  it('accept only base64 as a sprite sheet', () => {
    const gallery = {
      ...summary.gallery,
      sheet: { jpeg: '"/><script>', tile: 1, columns: 1 },
    } as typeof summary.gallery;
    expect(composeReport([runOf('a', { summary: { ...summary, gallery } })], options).page).not.toContain('<script');
  });
});

describe('untrusted text', () => {
  const run = runOf(HOSTILE, {
    recipe: { name: HOSTILE, description: HOSTILE, text: HOSTILE, values: { [HOSTILE]: HOSTILE } },
    outcome: { kind: 'failed', text: HOSTILE },
    facts: [{ name: HOSTILE, value: HOSTILE }],
    notes: [HOSTILE],
    conventions: [HOSTILE],
    scores: { [HOSTILE]: 0.5 },
    history: {
      counts: [{ name: HOSTILE, value: HOSTILE }],
      events: [{ seconds: 1, kind: 'info', text: HOSTILE, reason: HOSTILE }],
      numLeftOut: 1,
      markers: [{ step: 1, text: HOSTILE }],
    },
  });

  it('is escaped everywhere', () => {
    const two = [run, { ...run, name: 'b', recipe: { ...run.recipe, values: {} } }];
    for (const runs of [[run], two]) {
      expect(composeReport(runs, { ...options, made: HOSTILE }).page).not.toContain('<img');
    }
  });

  it('leaves the SVG files valid', async () => {
    for (const { svg } of composeReport([run, { ...run, name: `${HOSTILE}b` }], options).pictures) {
      expect(svg).not.toContain('<img');
      const png = await pngOf(svg);
      expect(png.subarray(1, 4).toString()).toBe('PNG');
    }
  });
});
