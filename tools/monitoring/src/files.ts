import { readFileSync } from 'node:fs';
import { dashboard } from './dashboard.ts';

/** Returns the generated files of tools/deploy, by their paths in it. */
export function generatedFiles(): Record<string, string> {
  const rules = readFileSync(new URL('../../deploy/prometheus/rules/circlet.yml', import.meta.url), 'utf8');
  return {
    'grafana/dashboards/circlet.json': JSON.stringify(dashboard()),
    'kubernetes/prometheus-rule.yaml': `# Generated from ../prometheus/rules/circlet.yml. Add the labels that your Prometheus's ruleSelector asks for.
# The alerts link to their remedies if its externalLabels have circlet_docs, the URL of Circlet's docs folder.
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: circlet
spec:
${rules.replaceAll(/^(?=.)/gm, '  ')}`,
  };
}
