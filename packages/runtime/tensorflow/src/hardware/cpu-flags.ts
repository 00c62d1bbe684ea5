import { readFileSync } from 'node:fs';
import { tryOr } from '../try-or.ts';

/** Returns the CPU's flags from /proc/cpuinfo, such as `avx512_bf16`, or null if the system does not report any. */
export function processorFlags(): ReadonlySet<string> | null {
  // Linux calls them flags on x86, and features on Arm.
  const flags = /^(?:flags|Features)\s*:(.*)$/m.exec(tryOr(() => readFileSync('/proc/cpuinfo', 'utf8'), ''))?.[1];
  return flags === undefined ? null : new Set(flags.trim().split(/\s+/));
}
