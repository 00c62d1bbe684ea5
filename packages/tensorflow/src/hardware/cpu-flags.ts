import { readFileSync } from 'node:fs';
import { tryOr } from '../try-or.ts';

/** Returns an x86 CPU's flags from /proc/cpuinfo, such as `avx512_bf16`, or null if the system does not report any. */
export function processorFlags(): ReadonlySet<string> | null {
  const flags = /^flags\s*:(.*)$/m.exec(tryOr(() => readFileSync('/proc/cpuinfo', 'utf8'), ''))?.[1];
  return flags === undefined ? null : new Set(flags.trim().split(/\s+/));
}
