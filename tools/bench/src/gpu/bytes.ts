import { execFile } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { byteCountEnvironment, type Installation, KERNEL_KINDS, kernelBytes, runOnNullGpu } from '@circlet/null-gpu';
import type { OverrideValue } from '@circlet/recipe';
import { columns } from '../report.ts';

/** The bytes that one step's kernels read and write, by their kind. All of the update counts as `optimizer`. */
export type StepBytes = Readonly<Record<string, number>>;

const BATCH_SIZE = 128;
const KINDS = [...KERNEL_KINDS, 'optimizer'];

export const BYTE_VARIANTS: Readonly<Record<string, Record<string, OverrideValue>>> = {
  default: {},
  'xla=false': { xla: false },
};

/** Counts the second step of face-r100 in bf16 on one null GPU. */
export async function countBytes(
  installation: Installation,
  numClasses: number,
  overrides: Readonly<Record<string, OverrideValue>>,
): Promise<StepBytes> {
  const settings = { precision: 'bf16', 'batch.global': BATCH_SIZE, 'head.sharded': false, ...overrides };
  const program = fileURLToPath(new URL('./counted-rank.js', import.meta.url));
  const folder = mkdtempSync(join(tmpdir(), 'circlet-bytes-'));
  try {
    // TensorFlow drops log lines when a pipe is full, so the log goes to a file.
    const file = join(folder, 'stderr');
    const { exitCode } = await runOnNullGpu(
      installation,
      ['sh', '-c', 'exec "$@" 2>"$0"', file, process.execPath, program, String(numClasses), JSON.stringify(settings)],
      { timing: true, computeCapability: '8.0', env: { CUDA_VISIBLE_DEVICES: '0', ...byteCountEnvironment(folder) } },
    );
    const log = readFileSync(file, 'utf8');
    if (exitCode !== 0) throw new Error(`The step failed on the null GPU:\n${log.replaceAll(/^I\d{4} .*\n/gm, '')}`);
    const [, gradients = '', update = ''] = log.split(/^PHASE (?:gradients|apply|end)$/m);
    const kernels = [
      ...kernelBytes(gradients, folder),
      ...kernelBytes(update, folder).map(({ bytes }) => ({ kind: 'optimizer', bytes })),
    ];
    const byKind: Record<string, number> = {};
    for (const { kind, bytes } of kernels) byKind[kind] = (byKind[kind] ?? 0) + bytes;
    return byKind;
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

/** Counts the same step in eager PyTorch, by the same rule. Any build of PyTorch will do, as nothing is computed. */
export async function countPeerBytes(
  python: string,
  numClasses: number,
): Promise<{ readonly version: string; readonly bytes: StepBytes }> {
  const script = fileURLToPath(new URL('../../peers/torch_bytes.py', import.meta.url));
  const { stdout } = await promisify(execFile)(python, [
    '-B',
    script,
    `--batch=${BATCH_SIZE}`,
    `--classes=${numClasses}`,
  ]);
  return JSON.parse(stdout) as { version: string; bytes: StepBytes };
}

/** Formats one column of gigabytes for each side. `peer` names the column that the totals are divided by. */
export function bytesTable(sides: Readonly<Record<string, StepBytes>>, peer: string | null): string {
  const totalOf = (bytes: StepBytes = {}): number => Object.values(bytes).reduce((sum, each) => sum + each, 0);
  const line = (name: string, value: (bytes: StepBytes) => number): string =>
    name.padEnd(22) + columns(Object.values(sides).map(value), 2);
  return [
    'GB read and written'.padEnd(22) + Object.keys(sides).reduce((text, name) => text + name.padStart(10), ''),
    ...KINDS.map((kind) => line(kind, (bytes) => (bytes[kind] ?? 0) / 1e9)),
    line('all', (bytes) => totalOf(bytes) / 1e9),
    ...(peer === null ? [] : [line(`relative to ${peer}`, (bytes) => totalOf(bytes) / totalOf(sides[peer]))]),
  ].join('\n');
}
