import { readFileSync, statSync } from 'node:fs';
import { decodeText, WorkerUsageError } from '@circlet/common';
import { type DatasetPairs, type ImageDataset, parsePathPairs } from '@circlet/data';
import {
  type ListedPairsScores,
  locatePairs,
  MAX_PAIR_LIST_BYTES,
  PairListError,
  parsePairList,
} from '@circlet/evaluation';
import { retryReadSync } from '@circlet/data/internal';
import { imagePairs } from './image-pairs.ts';
import { pathPairs } from './path-pairs.ts';
import type { Protocol, Scoring } from './scoring.ts';
import { videoPairs } from './video-pairs.ts';

/** The CFP benchmark's own lists have such paths, as in `Protocol/Pair_list_F.txt`. */
const CFP_LIST_PATH = /\bProtocol[\\/](?:Split\b|Pair_list_)/;

/**
 * Reads the file of `--pairs`, which lists pairs of faces to verify: by their paths, as videos (YTF), or by name and
 * number (LFW). The returned function finds the pairs in a data set, and says what to embed and how to score it.
 * @throws WorkerUsageError if the file cannot be read; PairListError
 */
export function pairsProtocol(path: string): Protocol<ListedPairsScores> {
  if (CFP_LIST_PATH.test(path)) {
    throw new WorkerUsageError(
      "--pairs: CFP's folds are read with its images. Leave --pairs out, pass the folder that holds Data and Protocol as --data, and choose --kind=cfp-fp or --kind=cfp-ff.",
    );
  }
  const text = retryReadSync(path, () => textOf(path));
  const byPaths = parsePathPairs(path, text);
  if (byPaths !== null) return (dataset) => pathPairs(path, byPaths, dataset);
  const list = parsePairList(text);
  if (list.of === 'videos') return (dataset) => videoPairs(list, dataset);
  return (dataset) => {
    const ids = dataset.items.map(({ id }) => id);
    const located = locatePairs(list, ids, dataset.name);
    // These are indices into the data set, two for each pair: [first, second, first, second, …].
    const items = located.pairs.map((imageIndex) => located.images[imageIndex] as number);
    const unreadableError = (position: number): Error => {
      const id = ids[items[position] as number];
      const line = list.pairs[Math.floor(position / 2)]?.line ?? 0;
      const reason = `the image ${id} cannot be read; repair it, because the protocol needs every pair of the list`;
      return new PairListError(line, reason);
    };
    return imagePairs({ items, same: located.same }, list.numFolds, unreadableError);
  };
}

/** LFW, CFP-FP and AgeDB-30, which come with their pairs, have this many folds. */
const NUM_FOLDS = 10;

/** Returns the verification of the pairs that come with a data set. */
export function builtInPairs(dataset: ImageDataset, pairs: DatasetPairs): Scoring<ListedPairsScores> {
  const unreadableError = (position: number): Error => {
    const id = dataset.items.at(pairs.items[position] as number)?.id;
    return new WorkerUsageError(
      `the image ${id} of ${dataset.name} cannot be read; repair it, because the protocol needs every pair`,
    );
  };
  return imagePairs(pairs, NUM_FOLDS, unreadableError);
}

function textOf(path: string): string {
  try {
    const { size } = statSync(path);
    if (size > MAX_PAIR_LIST_BYTES) throw new Error(`found ${size} bytes at ${path}, more than ${MAX_PAIR_LIST_BYTES}`);
    return decodeText(readFileSync(path));
  } catch (cause) {
    const { code, message } = cause as NodeJS.ErrnoException;
    const found = code === 'ENOENT' ? `found nothing at ${path}` : message;
    throw new WorkerUsageError(
      `--pairs: expected a list of pairs such as LFW's pairs.txt or YTF's splits.txt, ${found}`,
      { cause },
    );
  }
}
