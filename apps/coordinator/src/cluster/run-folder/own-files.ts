// A run's files grow or are rewritten while it trains, so they are known by their exact paths. The folder was empty when
// the run took it. A checkpoint's files have their hashes in its state.json, and the HTML report has a list of its own.
import { join, posix } from 'node:path';
import { listOf, moveOthersAside, ownFiles } from '@circlet/common/internal';
import { rm } from '@circlet/common/internal/files';

/**
 * - `host`: is of use only on this host and to this job, or is secret.
 * - `record`: describes the run and its input, and exists even if nothing was trained.
 * - `hang`: explains a hang.
 * - `result`: comes from training.
 * - `checkpoint`: belongs to a complete checkpoint.
 */
export type RunFileKind = 'host' | 'record' | 'hang' | 'result' | 'checkpoint';

const RUN_FILES: readonly (readonly [RunFileKind, RegExp])[] = [
  ['host', /^(\.coordinator-lock|\.job-secret|\.rendezvous-status|\.writer-\d+|stop|status\.json)$/],
  ['host', /^(coordinator\.keys|coordinator-\d+\.state|checkpoints\/\.step-\d+\.partial-\d+\/.+)$/],
  ['host', /^teacher\/[\da-f]{64}\/(recipe\.yaml|state\.json|(model|optimizer)\.safetensors)$/],
  ['record', /^(recipe\.yaml|coordinator\.log|detector\.onnx|(events|earlier-events|ledger)\.jsonl)$/],
  ['record', /^(run|history|live-page|mlflow|trained-on|doubtful-faces)\.json$/],
  ['record', /^(pretrained\/(first-)?model\.safetensors|tensorboard\/events\.out\.tfevents\.\d{6}\.circlet)$/],
  ['hang', /^flight-record-(rank-)?-?\d+\.json$/],
  ['result', /^((model|held-out)\.safetensors|recipe-as-trained\.yaml|refused\.jsonl)$/],
  ['result', /^(report|summary|profile|trace|replicas-step-\d+)\.json$/],
  ['result', /^chosen\/step-[\d-]+\/(recipe\.yaml|trained-on\.json|detector\.onnx|model\.safetensors)$/],
  ['checkpoint', /^checkpoints\/(latest|\.[^/]+|\.?step-[^/]+\/(state\.json|(model|optimizer)\.safetensors))$/],
];

/** Returns the kind of a path within a run's folder, or undefined if no run writes such a file. */
export function runFileKind(name: string): RunFileKind | undefined {
  return RUN_FILES.find(([, paths]) => paths.test(name))?.[0];
}

export const REPORT_LIST: string = `report/${listOf('', 'report')}`;

/** Returns the paths of the HTML report's unchanged files within the run's folder, with that of their list. */
export async function reportFiles(run: string): Promise<string[]> {
  const names = await ownFiles(join(run, 'report'), join(run, REPORT_LIST));
  return [...names.map((name) => `report/${name}`), REPORT_LIST];
}

/** Removes a run's folder, or only its subfolder `part`. Whatever else that holds moves aside. */
export async function removeRun(run: string, part = ''): Promise<void> {
  const ofReport = await reportFiles(run);
  const isOwn = (name: string): boolean => runFileKind(name) !== undefined || ofReport.includes(name);
  await moveOthersAside(join(run, part), (name) => isOwn(posix.join(part, name)));
  await rm(join(run, part), { recursive: true, force: true });
}
