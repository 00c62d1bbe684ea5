import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { parse } from 'yaml';
import { coordinatorMetrics } from '../../apps/coordinator/src/cluster/telemetry/metrics.ts';
import { workerMetrics } from '../../apps/worker/src/telemetry/metrics.ts';
import { generatedFiles } from '../../tools/monitoring/src/files.ts';
import { annotationQueries, panels, queries } from './support/dashboard.ts';
import { root } from './support/markdown.ts';

const read = (path: string): string => readFileSync(join(root, path), 'utf8');

const rules = read('tools/deploy/prometheus/rules/circlet.yml');
// Comments may speak of whatever they like, and `circlet_docs` is a label.
const asked = [...queries, ...annotationQueries, rules.replaceAll(/^ *#.*$|circlet_docs/gm, '')];
const registered = [coordinatorMetrics(), workerMetrics()].flatMap(({ registry }) => registry.getMetricsAsArray());
const metrics = new Map(registered.map(({ name, labelNames }) => [name, labelNames as string[]]));
const recorded = [...rules.matchAll(/record: (circlet:\w+)/g)].map(([, name = '']) => name);

/** Metrics as expressions name them; of a histogram one of its series. */
function namesIn(text: string): string[] {
  return [...text.matchAll(/circlet_[a-z_]+/g)].map(([name]) =>
    metrics.has(name) ? name : name.replace(/_(bucket|sum|count)$/, ''),
  );
}

describe('dashboard and rules', () => {
  it('are what the generator writes', () => {
    for (const [name, text] of Object.entries(generatedFiles())) {
      expect(parse(read(`tools/deploy/${name}`)), 'Run node tools/monitoring/generate.mjs').toEqual(parse(text));
    }
  });

  it('query only metrics and recording rules that exist', () => {
    expect(asked.flatMap(namesIn).filter((name) => !metrics.has(name))).toEqual([]);
    expect(recorded).toEqual(expect.arrayContaining(asked.flatMap((text) => text.match(/circlet:\w+/g) ?? [])));
  });

  it('choose by labels that the metric has', () => {
    const common = ['run', 'worker', 'instance', 'job', 'le'];
    const selectors = asked.flatMap((text) => [...text.matchAll(/(circlet_[a-z_]+)\{([^}]*)\}/g)]);
    expect(selectors.length).toBeGreaterThan(60);
    for (const [, name = '', inside = ''] of selectors) {
      const [metric = ''] = namesIn(name);
      const labels = [...inside.matchAll(/(\w+)=/g)].map(([, label = '']) => label);
      const unknown = labels.filter((label) => ![...common, ...(metrics.get(metric) ?? [])].includes(label));
      expect(unknown, `${name}{${inside}}`).toEqual([]);
    }
  });

  it('have no window that a scrape each minute could leave with one sample', () => {
    const withFallback = /rate\(([^()]+)\[1m\]\) or (?=rate\(\1\[3m\])/g;
    const windows = asked.flatMap((text) => [...text.replaceAll(withFallback, '').matchAll(/\[(\d+)([sm])\]/g)]);
    expect(windows.length).toBeGreaterThan(20);
    expect(windows.filter(([, length, unit]) => unit === 's' || Number(length) < 3).map(String)).toEqual([]);
  });

  it('fit beside the data sources that Grafana has', () => {
    expect(read('tools/deploy/grafana/provisioning/datasources/circlet.yml')).not.toContain('isDefault');
    const sources = read('tools/deploy/grafana/dashboards/circlet.json').match(/(?<="prometheus", "uid": ")[^"]+/g);
    expect(new Set(sources)).toEqual(new Set(['${datasource}']));
  });

  it('name the run in every legend, and give every graph a unit', () => {
    for (const { title, type, targets = [], fieldConfig } of panels) {
      for (const { legendFormat } of targets) expect(legendFormat, title).toMatch(/^\{\{run\}\}/);
      if (type !== 'table') expect(fieldConfig?.defaults.unit, title).toBeTypeOf('string');
    }
  });

  it('link every alert to a section of the troubleshooting guide that names it', () => {
    const sections = read('docs/troubleshooting.md').split(/^## /m);
    const anchorOf = (section: string): string | undefined =>
      section.split('\n')[0]?.toLowerCase().replaceAll(' ', '-');
    const alerts = rules.split('- alert: ').slice(1);
    expect(alerts.length).toBeGreaterThan(10);
    for (const alert of alerts) {
      const [, name = '', anchor] = /^(\w+).*summary: .+action: .+troubleshooting\.md#([\w-]+)/s.exec(alert) ?? [];
      expect(sections.find((section) => anchorOf(section) === anchor) ?? '', alert).toContain(`\`${name}\``);
    }
  });
});
