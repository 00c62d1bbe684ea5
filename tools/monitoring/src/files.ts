import { readFileSync } from 'node:fs';
import { dashboard } from './dashboard.ts';

/** Returns the generated files of tools/deploy, by their paths in it. */
export function generatedFiles(): Record<string, string> {
  const rules = readFileSync(new URL('../../deploy/prometheus/rules/circlet.yml', import.meta.url), 'utf8');
  return {
    'grafana/dashboards/circlet.json': JSON.stringify(dashboard()),
    'kubernetes/prometheus-rule.yaml': `# Generated from ../prometheus/rules/circlet.yml. Add the labels that your Prometheus's ruleSelector asks for.
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: circlet
spec:
${rules.replaceAll(/^(?=.)/gm, '  ')}`,
  };
}
