import type { Style } from '@circlet/common';
import { readable } from '@circlet/protocol';
import { type Finding, hasError } from './finding.ts';

/** As other messages have it. */
const MOST_CHARACTERS = 1_500;

/** The verdict first, then what is wrong, then what is well. Findings quote other hosts, and programs of other users. */
export function formatFindings(findings: readonly Finding[], style: Style): string {
  const of = (wanted: Finding['severity']): Finding[] => findings.filter(({ severity }) => severity === wanted);
  const [errors, warnings, fine] = [of('error'), of('warning'), of('ok')];
  const nameOf = ({ check }: Finding): string => readable(check, 40);
  const width = Math.max(...findings.map((finding) => nameOf(finding).length)) + 2;
  const row = (finding: Finding): string =>
    `  ${nameOf(finding).padEnd(width)}${readable(finding.text, MOST_CHARACTERS)}`;
  return [
    style.bold(verdict(findings, errors.length, warnings.length)),
    ...errors.map((finding) => style.warning(`error  ${row(finding)}`)),
    ...warnings.map((finding) => style.warning(`warning${row(finding)}`)),
    ...fine.map((finding) => style.dim(`ok     ${row(finding)}`)),
  ].join('\n');
}

function verdict(findings: readonly Finding[], numErrors: number, numWarnings: number): string {
  const warnings = `${numWarnings} warning${numWarnings === 1 ? '' : 's'}`;
  if (hasError(findings)) return `Not fit to train: ${numErrors} error${numErrors === 1 ? '' : 's'}, ${warnings}.`;
  return numWarnings === 0 ? 'Fit to train.' : `Fit to train, with ${warnings}.`;
}
