import { WorkerUsageError } from '@circlet/common';
import { assertWritable, writeOutput } from '@circlet/common/internal';
import type { ImageDataset } from '@circlet/data';
import { maybeContentDigest } from '@circlet/data/internal';
import {
  countDistractors,
  type DistractorBlock,
  type DistractorCounts,
  type DistractorRange,
  type DistractorScores,
  evaluateDistractors,
  mergeDistractorCounts,
  mustCountAll,
} from '@circlet/evaluation';
import { labelled } from '../embed/embed-items.ts';
import { type CountsOrigin, readCounts, encodeCounts } from './distractor-counts-file.ts';
import { itemsOfPart } from './measured-items.ts';
import type { CountedPartOptions, DistractorShare } from './protocol-flags.ts';
import type { CountedPart, Printable, Protocol, ProtocolInput, Scoring } from './scoring.ts';
import { engineSimilarity } from './similarity.ts';

/** The challenge has this many distractors. InsightFace's 27,000 or so more would give an incomparable score. */
const MAX_DISTRACTORS = 1_000_000;

/** This many distractors are embedded and compared at a time, which is 8 MiB at 512 dimensions. */
const BLOCK_IMAGES = 4096;

/**
 * This note is printed if images on the benchmark's lists of mislabeled (noisy) images were left out. InsightFace's
 * remove_noises.py replaces noisy probes instead. Noisy distractors are too far from all probes to matter.
 */
const NOISY_NOTE = 'left out; the reference program puts the clean centre of the person in the place of a noisy probe';

const LEGACY_COUNTS_WARNING =
  'the images of some counts were not compared, because an earlier version wrote them or an image could not be read; count those parts again if a picture was replaced since';

/**
 * Returns the evaluation of MegaFace's challenge 1: each probe (a `query` image) must find the other probes of its
 * person among distractors, the first million `gallery` images, which show other people. One block of them is in memory
 * at a time.
 *
 * @param share - This process's job if several divide the work. It either counts how many distractors of one part
 * outrank the true matches, or merges the files of all such counts and scores them.
 */
export function distractorsProtocol(share: DistractorShare | undefined): Protocol<DistractorScores | CountedPart> {
  return (dataset) => {
    const probes = itemsOfPart(dataset, 'query');
    const distractors = itemsOfPart(dataset, 'gallery').subarray(0, MAX_DISTRACTORS);
    if (probes.length === 0 || distractors.length === 0) {
      throw new WorkerUsageError(
        `--protocol=megaface: expected probes and distractors, ${dataset.name} has ${probes.length} and ${distractors.length}; ` +
          'give a folder with facescrub_lst and megaface_lst',
      );
    }
    // The caller embeds only `items`. `score` embeds the distractors itself, and `numEmbeddedLater` is their number.
    if (share?.kind === 'merge') return { items: probes, score: mergeCounts(share.files, dataset, distractors) };
    if (share === undefined) {
      const all = { first: 0, count: distractors.length };
      const score: Score<DistractorScores> = async (input) =>
        scoresOf(input, await countRange(input, distractors, all));
      return { items: probes, numEmbeddedLater: all.count, score };
    }
    const range = rangeOf(share, distractors.length);
    return { items: probes, numEmbeddedLater: range.count, score: countAndSavePart(share, distractors, range) };
  };
}

type Score<S> = Scoring<S>['score'];

/** Returns the job of `--part`, which counts one range of the distractors and writes the counts to a file. */
function countAndSavePart(
  share: CountedPartOptions,
  distractors: Int32Array,
  range: DistractorRange,
): Score<CountedPart> {
  assertWritable('--counts', share.counts, /* inputs */ [], WorkerUsageError);
  return async (input) => {
    const digest = await imagesDigest(input.dataset, distractors, [range]);
    const counts = await countRange(input, distractors, range);
    await writeOutput(share.counts, encodeCounts({ model: input.model, data: digest }, counts), WorkerUsageError);
    const numProbes = input.items_N.length;
    return {
      protocol: 'megaface-part',
      numProbes,
      numDistractors: counts.impostors.reduce((sum, cell) => sum + cell, 0) / numProbes,
      conventions: { scores: `of all ${share.numParts} parts together, by --merge; this one is in ${share.counts}` },
    };
  };
}

/** Returns the data set's fingerprint and the hashes of the probes and of each range's images, separated by spaces. */
async function imagesDigest(
  dataset: ImageDataset,
  distractors: Int32Array,
  ranges: readonly DistractorRange[],
): Promise<string> {
  const parts = [
    itemsOfPart(dataset, 'query'),
    ...ranges.map(({ first, count }) => distractors.subarray(first, first + count)),
  ];
  const digests = await Promise.all(parts.map((items) => maybeContentDigest(dataset, { items })));
  // If the disk has withheld an image, only the fingerprint is known.
  return digests.includes(undefined) ? dataset.fingerprint : [dataset.fingerprint, ...digests].join(' ');
}

/** Reads the counts before anything is embedded, so that a missing part is reported at once. */
function mergeCounts(
  files: readonly string[],
  dataset: ImageDataset,
  distractors: Int32Array,
): Score<DistractorScores> {
  const numDistractors = distractors.length;
  const origins = new Map<string, CountsOrigin & Pick<DistractorCounts, 'ranges'>>();
  const otherDataError = (file: string): WorkerUsageError =>
    new WorkerUsageError(
      `--merge: the counts in ${file} come from other data than ${dataset.name}; count that part again`,
    );
  let counts: DistractorCounts | undefined;
  for (const file of files) {
    const read = readCounts(file);
    const [fingerprint] = read.origin.data.split(' ');
    if (fingerprint !== dataset.fingerprint) throw otherDataError(file);
    origins.set(file, { ...read.origin, ranges: read.counts.ranges });
    // The parts are merged one at a time, so that only two are in memory.
    counts = mergeDistractorCounts(counts === undefined ? [read.counts] : [counts, read.counts]);
  }
  const all = counts as DistractorCounts;
  mustCountAll(all.ranges, numDistractors);
  return async (input) => {
    // An older file identifies its data only by the data set's fingerprint, without the images' contents.
    const isLegacyDigest = (digest: string): boolean => digest === dataset.fingerprint;
    let isUnchecked = false;
    for (const [file, { model: modelHash, data: digest, ranges }] of origins) {
      const own = isLegacyDigest(digest) ? digest : await imagesDigest(dataset, distractors, ranges);
      if (isLegacyDigest(own)) isUnchecked = true;
      else if (own !== digest) throw otherDataError(file);
      const isSameModel = modelHash === input.model || (isLegacyDigest(digest) && modelHash === input.legacyModelHash);
      if (!isSameModel) {
        throw new WorkerUsageError(
          `--merge: the counts in ${file} come from another model or --flip setting; count that part again with the same model and flags`,
        );
      }
    }
    const scores = scoresOf(input, all);
    const conventions = { ...scores.conventions, ...(isUnchecked && { warning: LEGACY_COUNTS_WARNING }) };
    // The distractors that the counts lack were unreadable in the processes that counted the parts.
    return { ...scores, conventions, numBrokenElsewhere: numDistractors - scores.numDistractors };
  };
}

/** Embeds a range of the distractors block by block, and counts how many of them outrank each true match. */
async function countRange(
  input: ProtocolInput,
  distractors: Int32Array,
  range: DistractorRange,
): Promise<DistractorCounts> {
  const end = range.first + range.count;
  async function* blocks(): AsyncGenerator<DistractorBlock> {
    for (let begin = range.first; begin < end; begin += BLOCK_IMAGES) {
      const { embeddings_ND, items_N } = await input.embed(
        distractors.subarray(begin, Math.min(end, begin + BLOCK_IMAGES)),
      );
      // Corrupt images are missing from `items_N`, so each embedding's index among the distractors is looked up.
      let searchFrom = begin;
      const positions = items_N.map((item) => {
        const position = distractors.indexOf(item, searchFrom);
        searchFrom = position + 1;
        return position;
      });
      yield { embeddings: embeddings_ND, positions };
    }
  }
  const sizes = sizesUpTo(distractors.length);
  using similarityBlock = engineSimilarity();
  const probes = labelled(input.dataset, input, input.dimension);
  const counts = await countDistractors({ probes, distractors: blocks(), sizes, similarityBlock });
  return { ...counts, ranges: [range] }; // The range includes corrupt images at either end.
}

function scoresOf(input: ProtocolInput, counts: DistractorCounts): Printable<DistractorScores> {
  const scores = evaluateDistractors({ probes: labelled(input.dataset, input, input.dimension), counts });
  // This data set's reader counts only the images on the lists of mislabeled ones as `notAnImage`.
  const hasNoisy = input.dataset.ignored.notAnImage > 0;
  return { ...scores, conventions: { ...scores.conventions, ...(hasNoisy && { noisy: NOISY_NOTE }) } };
}

/** Returns this part's range of whole blocks, so that the scores equal those of a single process bit for bit. */
function rangeOf({ part, numParts }: CountedPartOptions, numDistractors: number): DistractorRange {
  const numBlocks = Math.ceil(numDistractors / BLOCK_IMAGES);
  const endOf = (parts: number): number =>
    Math.min(numDistractors, BLOCK_IMAGES * Math.floor((parts * numBlocks) / numParts));
  const first = endOf(part - 1); // Parts count from 1.
  return { first, count: endOf(part) - first };
}

/** Returns the gallery sizes of the challenge's curves: 10, 100 and so on, and then all distractors. */
function sizesUpTo(numDistractors: number): number[] {
  const powers = Array.from({ length: 7 }, (_, power) => 10 ** power);
  return [...powers.filter((size) => size >= 10 && size < numDistractors), numDistractors];
}
