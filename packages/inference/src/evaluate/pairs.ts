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
import { imagePairs } from './image-pairs.ts';
import { pathPairs } from './path-pairs.ts';
import type { Protocol, Scoring } from './scoring.ts';
import { videoPairs } from './video-pairs.ts';

/**
 * Returns the face verification benchmark of the image or video pairs that a file lists. Given a data set, it names the
 * images to embed (`items`), the pairs on which to calibrate a threshold, and the function that scores them.
 * @throws WorkerUsageError if the file cannot be read; PairListError
 */
export function pairsProtocol(path: string): Protocol<ListedPairsScores> {
  if (/\bProtocol[\\/](?:Split\b|Pair_list_)/.test(path)) {
    throw new WorkerUsageError(
      "--pairs: CFP's folds are read with its images. Leave --pairs out, pass the folder that holds Data and Protocol as --data, and choose --kind=cfp-fp or --kind=cfp-ff.",
    );
  }
  const text = textOf(path);
  const byPaths = parsePathPairs(path, text);
  if (byPaths !== null) return (dataset) => pathPairs(path, byPaths, dataset);
  const list = parsePairList(text);
  if (list.of === 'videos') return (dataset) => videoPairs(list, dataset);
  return (dataset) => {
    const ids = dataset.items.map(({ id }) => id);
    const { images, pairs, same } = locatePairs(list, ids, dataset.name);
    const items = pairs.map((row) => images[row] as number);
    return imagePairs({ items, same }, list.numFolds, (position) => {
      const reason = `the image ${ids[items[position] as number]} cannot be read; repair it, because the protocol needs every pair of the list`;
      const pairIndex = Math.floor(position / 2);
      return new PairListError(list.pairs[pairIndex]?.line ?? 0, reason);
    });
  };
}

/** LFW, CFP-FP and AgeDB-30, which come with their pairs, have this many folds. */
const NUM_FOLDS = 10;

/** Returns the verification of the pairs that come with a data set. */
export function builtInPairs(dataset: ImageDataset, pairs: DatasetPairs): Scoring<ListedPairsScores> {
  return imagePairs(pairs, NUM_FOLDS, (position) => {
    const id = dataset.items.at(pairs.items[position] as number)?.id;
    return new WorkerUsageError(
      `the image ${id} of ${dataset.name} cannot be read; repair it, because the protocol needs every pair`,
    );
  });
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
