// A model, a run or a prepared set that aligns faces keeps its detector in its folder, and the detector's hash in its
// recipe.
import { existsSync } from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import { DETECTOR_FILE } from '@circlet/checkpoint';
import { expandHome, isFile, messageOf } from '@circlet/common';
import type { DetectorFile } from '@circlet/data/faces';
import type { DataRecipe, WrittenRecipe } from '@circlet/recipe';
import { HubModel, type HubOptions, isHubUrl } from '@circlet/storage';
import { localFiles } from '../storage/download-run.ts';
import { fetchPinned, YUNET } from './pinned-files.ts';

/** One of these files marks a folder as a run or a prepared set. */
const MARKER_FILES = ['recipe.yaml', 'prepared.json'];

export interface FaceFlags {
  /** Turns face alignment on or off. If it is unset, the recipe or a stored detector decides. */
  readonly faces?: boolean | undefined;
  /** A file, or a repository on the Hub. It implies `faces`. */
  readonly detector?: string | undefined;
}

interface ChosenDetector extends DetectorFile {
  /** The path or `hf://` URL that it came from. */
  readonly source: string;
}

type Origins = readonly (string | null | undefined)[];
type FaceKeys = Pick<DataRecipe, 'faces' | 'detector' | 'detectorSha256'>;

/** Returns the recipe keys that the flags set. A named detector wins over `faces: false`. */
function faceKeysOf({ faces, detector }: FaceFlags): FaceKeys {
  if (detector === undefined) return faces === undefined ? {} : { faces };
  return { faces: true, detector: isHubUrl(detector) ? detector : resolve(expandHome(detector)), detectorSha256: null };
}

/**
 * Returns the face detector, or null if faces are not aligned. It takes the first of these that applies:
 * 1. `--detector`, or a recipe's `detector` that has no `detectorSha256`.
 * 2. A copy that is stored with one of the `origins`. It must match `detectorSha256` if that is set.
 * 3. The recipe's `detector`.
 * 4. YuNet from the Hub.
 *
 * @param origins - The paths of the models, recipes and data sets that the command starts from. A detector in one of
 * them turns alignment on, unless `faces` is false.
 * @param keys - The recipe's keys, which the flags override.
 * @throws DetectorError
 */
export async function chooseDetector(
  flags: FaceFlags,
  origins: Origins,
  log: HubOptions['log'],
  keys: FaceKeys = {},
): Promise<ChosenDetector | null> {
  const { faces, detector, detectorSha256 } = { ...keys, ...faceKeysOf(flags) };
  if (faces === false) return null;
  const overridesStored = detector !== undefined && detectorSha256 == null;
  const searched = overridesStored ? [] : origins;
  const found = await Promise.all(searched.map((origin) => storedDetector(origin, log)));
  const stored = found.filter((path) => path !== null);
  // An unset `faces` means automatic: alignment is on only if a detector is named or stored.
  if (faces === undefined && detector === undefined && stored.length === 0) return null;
  // These modules are imported here, so that other work starts without them.
  const { readDetector } = await import('@circlet/data/faces');
  const { detectorNetwork } = await import('@circlet/weights');
  const read = (path: string, source: string, sha256?: string | null): ChosenDetector => {
    const file = readDetector(path, sha256, 'Name a YuNet file with --detector=FILE.');
    // Building the network throws if the file is not a usable detector.
    detectorNetwork(file.bytes);
    return { ...file, source };
  };
  for (const path of stored) {
    // The stored copy is read, but the recipe keeps naming the original.
    const file = read(path, detector ?? resolve(path));
    if (detectorSha256 != null && file.sha256 !== detectorSha256) continue;
    if (faces === undefined) log('note', `Faces are found and aligned, as for ${dirname(path)}.`);
    return file;
  }
  const source = detector ?? YUNET.url;
  if (!isHubUrl(source)) return read(expandHome(source), resolve(expandHome(source)), detectorSha256);
  const hub = new HubModel(source, { log });
  return read(await download(hub, source === YUNET.url ? YUNET.sha256 : null), hub.url, detectorSha256);
}

/** Chooses a recipe's detector, and returns it beside the recipe with its source and hash. @throws as `chooseDetector` */
export async function withDetector<R extends WrittenRecipe>(
  recipe: R,
  flags: FaceFlags,
  origins: Origins,
  log: HubOptions['log'],
): Promise<{ recipe: R; detector: DetectorFile | null }> {
  const detector = await chooseDetector(flags, origins, log, recipe.data);
  const keys =
    detector === null ? faceKeysOf(flags) : { faces: true, detector: detector.source, detectorSha256: detector.sha256 };
  return { recipe: { ...recipe, data: { ...recipe.data, ...keys } }, detector };
}

/** Returns the detector file of the run or prepared set that a path belongs to, or null. */
async function storedDetector(origin: Origins[number], log: HubOptions['log']): Promise<string | null> {
  if (origin == null) return null;
  // The workers may have access to a bucket that the coordinator lacks.
  const local = await localFiles(expandHome(origin), [...MARKER_FILES, DETECTOR_FILE]).catch((error: unknown) => {
    log(
      'warn',
      `If ${origin} holds aligned faces, pass its detector as --detector=FILE. It cannot be read here: ${messageOf(error)}`,
    );
    return null;
  });
  if (local === null) return null;
  const folder = isFile(local) ? dirname(local) : local;
  // A checkpoint lies two folders below its run's.
  const root = basename(dirname(folder)) === 'checkpoints' ? join(folder, '../..') : folder;
  const isCircletFolder = MARKER_FILES.some((name) => existsSync(join(root, name)));
  return isCircletFolder && isFile(join(root, DETECTOR_FILE)) ? join(root, DETECTOR_FILE) : null;
}

async function download(hub: HubModel, sha256: string | null): Promise<string> {
  try {
    return await fetchPinned(hub, YUNET.file, sha256);
  } catch (cause) {
    const { DetectorError } = await import('@circlet/data');
    throw new DetectorError(
      `The face detector cannot be downloaded from ${hub.url}: ${messageOf(cause)}. Get ${YUNET.file} from there or from github.com/opencv/opencv_zoo, and pass it as --detector=FILE.`,
      { cause },
    );
  }
}
