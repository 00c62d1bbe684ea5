import { expect } from 'vitest';
import type { Place } from './place.ts';
import { circlet } from './program.ts';

/** What `circlet audit --json` prints, with the fields that tests read. */
interface AuditJson {
  readonly isProven: boolean;
  readonly steps: number;
  readonly trainedPositions: number;
  readonly findings: readonly { readonly kind: string }[];
  readonly generations: readonly {
    readonly run: number;
    readonly workers: number;
    readonly step: number;
    readonly endStep: number;
    readonly abandoned: readonly [number, number] | null;
    readonly ended: string | null;
    readonly plan: { readonly stepsPerEpoch: number };
  }[];
  readonly refused: readonly { readonly positions: readonly [number, number] }[];
  readonly replaced: readonly { readonly position: number; readonly image: string; readonly replacement: string }[];
}

export interface Audit extends AuditJson {
  /** The exit code. */
  readonly code: number | null;
  /** The distinct kinds of findings, sorted. `unfinished` alone means that no sample was missed or trained twice before the stop. */
  readonly kinds: readonly string[];
}

export async function auditOf(place: Place, folder: string): Promise<Audit> {
  await using program = circlet(['audit', folder, '--json'], { cwd: place.path });
  const { code, stdout, stderr } = await program.ended;
  expect(stderr).toBe('');
  const audit = JSON.parse(stdout) as AuditJson;
  return { ...audit, code, kinds: [...new Set(audit.findings.map(({ kind }) => kind))].toSorted() };
}
