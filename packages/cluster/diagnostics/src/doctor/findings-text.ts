import type { Style } from '@circlet/common';
import { readable } from '@circlet/protocol';
import type { Finding } from './finding.ts';

/** A finding is cut to this length, like other messages. */
const MAX_CHARACTERS = 1_500;

/** Formats the verdict, then errors, warnings and passes. Text is sanitized, as it quotes other hosts and programs. */
export function formatFindings(findings: readonly Finding[], style: Style): string {
  const withSeverity = (wanted: Finding['severity']): Finding[] =>
    findings.filter(({ severity }) => severity === wanted);
  const [errors, warnings, passed] = [withSeverity('error'), withSeverity('warning'), withSeverity('ok')];
  const nameOf = ({ check }: Finding): string => readable(check, 40);
  const width = Math.max(...findings.map((finding) => nameOf(finding).length)) + 2;
  const row = (finding: Finding): string =>
    `  ${nameOf(finding).padEnd(width)}${readable(finding.text, MAX_CHARACTERS)}`;
  return [
    style.bold(verdict(errors.length, warnings.length, findings)),
    ...errors.map((finding) => style.warning(`error  ${row(finding)}`)),
    ...warnings.map((finding) => style.warning(`warning${row(finding)}`)),
    ...passed.map((finding) => style.dim(`ok     ${row(finding)}`)),
  ].join('\n');
}

function verdict(numErrors: number, numWarnings: number, findings: readonly Finding[]): string {
  const warnings = `${numWarnings} warning${numWarnings === 1 ? '' : 's'}`;
  if (numErrors > 0) return `Not fit to train: ${numErrors} error${numErrors === 1 ? '' : 's'}, ${warnings}.`;
  const withWarnings = numWarnings === 0 ? '' : `, with ${warnings}`;
  // Only a check of several hosts has the finding `hosts`.
  return findings.some(({ check }) => check === 'hosts')
    ? `Fit to train${withWarnings}.`
    : `This machine has passed its checks${withWarnings}. Its network was not tested, which --bind and --peer do.`;
}
