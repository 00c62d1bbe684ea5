import { closeSync, mkdtempSync, openSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { EXIT, UsageError } from '@circlet/common';
import { isS3Url } from '@circlet/storage';
import type { Caller } from '../caller.ts';
import type { Command } from '../cli/command.ts';
import { countParts } from '../cli/count-parts.ts';
import { threadsOf } from '../settings/defaults.ts';
import { ensureTensorflow } from '../processes/ensure-tensorflow.ts';
import { MOST_WORKERS, wholeNumber } from '../settings/parse-values.ts';
import { DEVICE, FLIP, LABEL_FLAGS, MODEL, OUTSIDE_LINKS, PLUGIN, THREADS } from '../cli/shared-flags.ts';
import { runInWorker } from '../processes/worker-program.ts';
import { localModel } from '../storage/download-run.ts';

/** Flags of `evaluate`, as text. */
export interface EvaluateFlags {
  readonly plugin?: readonly string[];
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
  readonly saveThreshold?: boolean;
  readonly part?: string;
  readonly counts?: string;
  readonly merge?: string;
}

export const command: Command<EvaluateFlags> = {
  group: 'Use a model',
  summary: 'Measure retrieval, re-identification or verification',
  description: 'Evaluates a model on images: retrieval, re-identification, verification, IJB or MegaFace.',
  flags: [
    MODEL,
    PLUGIN,
    { name: 'data', value: 'PATH', help: 'Images to evaluate on; default: the held-out classes of the training data' },
    { name: 'kind', value: 'NAME', help: 'Format of the data set (docs/data.md); default: auto' },
    OUTSIDE_LINKS,
    {
      name: 'protocol',
      value: 'NAME',
      help: 'Protocol: retrieval, verification, re-identification, templates (IJB 1:1), identification (IJB 1:N) or megaface; default: verification if there are pairs, else retrieval',
    },
    {
      name: 'pairs',
      value: 'FILE',
      help: 'List of pairs to verify, such as LFW’s pairs.txt or lines of PATH PATH 0|1',
    },
    { name: 'split', value: 'val|test', help: 'Split to evaluate, of data that has both; default: test' },
    FLIP,
    { name: 'ks', value: 'LIST', help: 'Further values of K for Recall@K or CMC@K, as in 1,10,100,1000' },
    {
      name: 're-rank',
      value: 'K1,K2,LAMBDA',
      help: 'Apply k-reciprocal re-ranking in re-identification, as in 20,6,0.3',
    },
    {
      name: 'single-shot',
      help: 'Compute CMC over galleries with one image of each person, as CUHK03’s classic protocol does',
    },
    {
      name: 'curve',
      value: 'FILE',
      help: 'Write the points of the ROC and DET curves (verification, templates and megaface)',
    },
    {
      name: 'save-threshold',
      help: 'Calibrate the threshold for “same or different” on these images or pairs, and store it in the model file',
    },
    {
      name: 'workers',
      value: 'N',
      help: 'Number of processes that share MegaFace’s distractors, on one GPU each',
      default: '1',
    },
    {
      name: 'part',
      value: 'K/N',
      help: 'Count only the K-th of N parts of MegaFace’s distractors, to spread them over hosts',
    },
    { name: 'counts', value: 'FILE', help: 'File that receives the counts of --part' },
    { name: 'merge', value: 'FILE,FILE…', help: 'Compute the MegaFace metrics from the counts of all parts' },
    { name: 'json', help: 'Print the metrics as one JSON object on the last line' },
    THREADS,
    DEVICE,
    ...LABEL_FLAGS,
  ],
  examples: [
    'evaluate --model=runs/latest',
    'evaluate --model=runs/latest --save-threshold',
    '# With images such as lfw/NAME/NAME_0001.jpg:',
    'evaluate --model=runs/latest --data=lfw --pairs=lfw/pairs.txt',
  ],
  run: (flags, _args, caller) => evaluate(flags, caller),
};

/** Scores a model. Returns the exit code. @throws UsageError, RunFailedError when a process crashed */
export async function evaluate({ workers, ...flags }: EvaluateFlags, caller?: Caller): Promise<number> {
  if (flags.saveThreshold === true && isS3Url(flags.model)) {
    throw new UsageError(
      `--save-threshold changes the model file, so it needs a local one. Download model.safetensors and recipe.yaml from ${flags.model}, calibrate, and upload the model again.`,
    );
  }
  const numWorkers = wholeNumber('--workers', workers, 1, MOST_WORKERS);
  if (numWorkers === 1) return runInWorker('evaluate', flags, 'scores', caller);
  mustHaveParts(flags);
  const { curve, ...flagsOfParts } = flags;
  if (curve !== undefined) mustBeWritable(curve);
  await ensureTensorflow(flags.device, caller);
  const folder = mkdtempSync(join(tmpdir(), 'circlet-counts-'));
  try {
    const files = Array.from({ length: numWorkers }, (_, index) => join(folder, `${index + 1}.counts`));
    const threads = flags.threads ?? String(threadsOf(null, undefined, numWorkers).value);
    const withModel = { ...flagsOfParts, model: await localModel(flags.model) };
    const code = await countParts({ ...withModel, threads }, files);
    return code === EXIT.OK
      ? await runInWorker('evaluate', { ...flags, merge: files.join(',') }, 'scores', caller)
      : code;
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

/** @throws UsageError */
function mustHaveParts({ protocol, part, counts, merge }: Omit<EvaluateFlags, 'workers'>): void {
  if (protocol !== 'megaface') {
    throw new UsageError(
      `--workers only applies to --protocol=megaface, got ${protocol ?? 'none'}. Omit --workers, ` +
        'or choose that protocol.',
    );
  }
  if ((part ?? counts ?? merge) !== undefined) {
    throw new UsageError('--workers counts and merges all parts itself, so omit --part, --counts and --merge.');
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
