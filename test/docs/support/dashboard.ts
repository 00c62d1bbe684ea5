import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { root } from './markdown.ts';

export interface Panel {
  readonly title: string;
  readonly type: string;
  readonly gridPos: Readonly<Record<'x' | 'y' | 'w' | 'h', number>>;
  readonly fieldConfig?: { readonly defaults: { readonly unit?: string } };
  readonly targets?: readonly { readonly expr: string; readonly legendFormat: string }[];
  readonly panels?: readonly Panel[];
}

const dashboard = JSON.parse(readFileSync(join(root, 'tools/deploy/grafana/dashboards/circlet.json'), 'utf8')) as {
  readonly panels: readonly Panel[];
  readonly annotations: { readonly list: readonly { readonly expr: string }[] };
};

/** The panels of the shipped Grafana dashboard, including those of its collapsed rows. */
export const panels = dashboard.panels.flatMap((panel) => (panel.type === 'row' ? (panel.panels ?? []) : panel));

let row = 'Overview';
/** The queries of each panel, by the titles of its row and of itself, as in `Is it fast? / Images per second`. */
export const queriesByPanel = new Map(
  dashboard.panels.flatMap((panel) => {
    if (panel.type === 'row') row = panel.title;
    const own = panel.type === 'row' ? (panel.panels ?? []) : [panel];
    return own.map(
      ({ title, type, targets = [] }) =>
        [`${row} / ${title}${type === 'table' ? ' table' : ''}`, targets.map(({ expr }) => expr)] as const,
    );
  }),
);

export const annotationQueries = dashboard.annotations.list.map(({ expr }) => expr);

/** All queries of the dashboard's panels, and those of the monitoring guide. */
export const queries = [
  ...panels.flatMap(({ targets = [] }) => targets.map(({ expr }) => expr)),
  ...(readFileSync(join(root, 'docs/scale/monitoring.md'), 'utf8').match(/(?<=^```promql\n)[^`]+/gm) ?? []),
];
