export type Severity = 'ok' | 'warning' | 'error';

/** One result of `circlet doctor`. Its text is a sentence that includes the remedy, if one is needed. */
export interface Finding {
  /** The name of the check, such as `memory` or `reachability`. */
  readonly check: string;
  readonly severity: Severity;
  readonly text: string;
}

/** Creates the findings of one named check. */
export interface Check {
  ok(text: string): Finding;
  /** Training works, but it is slower or at risk. */
  warning(text: string): Finding;
  /** Training cannot work as intended. */
  error(text: string): Finding;
}

export function check(name: string): Check {
  const make =
    (severity: Severity) =>
    (text: string): Finding => ({ check: name, severity, text });
  return { ok: make('ok'), warning: make('warning'), error: make('error') };
}

export function hasError(findings: readonly Finding[]): boolean {
  return findings.some(({ severity }) => severity === 'error');
}
