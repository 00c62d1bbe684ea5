import { closeSync, mkdtempSync, openSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { EXIT, UsageError } from '@circlet/common';
import { countParts } from '../cli/count-parts.ts';
import { threadsOf } from '../cli/derive.ts';
import { MOST_WORKERS, wholeNumber } from '../cli/options.ts';
import { runInWorker } from '../cli/worker-program.ts';

/** Flags of `evaluate`, as text. */
export interface EvaluateFlags {
  readonly model: string;
  readonly data?: string;
  readonly kind?: string;
  readonly protocol?: string;
  readonly pairs?: string;
  readonly outsideLinks?: boolean;
  readonly json?: boolean;
  readonly workers: string;
  readonly threads?: string;
  readonly device?: string;
  readonly cameraPattern?: string;
  readonly flip?: boolean;
  readonly ks?: string;
  readonly reRank?: string;
  readonly singleShot?: boolean;
  readonly curve?: string;
  readonly part?: string;
  readonly counts?: string;
  readonly merge?: string;
}

/** Scores a model. Returns the exit code. @throws UsageError, RunFailedError when a process crashed */
export async function evaluate({ workers, ...flags }: EvaluateFlags): Promise<number> {
  const numWorkers = wholeNumber('--workers', workers, 1, MOST_WORKERS);
  if (numWorkers === 1) return runInWorker('evaluate', flags, 'scores');
  mustHaveParts(flags);
  const { curve, ...flagsOfParts } = flags;
  if (curve !== undefined) mustBeWritable(curve);
  const folder = mkdtempSync(join(tmpdir(), 'circlet-counts-'));
  try {
    const files = Array.from({ length: numWorkers }, (_, index) => join(folder, `${index + 1}.counts`));
    const threads = flags.threads ?? String(threadsOf(null, undefined, numWorkers).value);
    const code = await countParts({ ...flagsOfParts, threads }, files);
    return code === EXIT.OK ? await runInWorker('evaluate', { ...flags, merge: files.join(',') }, 'scores') : code;
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

/** @throws UsageError */
function mustHaveParts({ protocol, part, counts, merge }: Omit<EvaluateFlags, 'workers'>): void {
  if (protocol !== 'megaface') {
    throw new UsageError(
      `--workers: several processes share out the distractors of --protocol=megaface, got ${protocol ?? 'none'}; leave it out or ask for that`,
    );
  }
  if ((part ?? counts ?? merge) !== undefined) {
    throw new UsageError('--workers: it has all parts counted and merges them; leave --part, --counts and --merge out');
  }
}

/** To be asked before hours of counting: the process that writes it begins after them. @throws UsageError */
function mustBeWritable(curve: string): void {
  try {
    closeSync(openSync(curve, 'a'));
  } catch (cause) {
    throw new UsageError(`--curve: expected a file that can be written, ${(cause as Error).message}`, { cause });
  }
}
