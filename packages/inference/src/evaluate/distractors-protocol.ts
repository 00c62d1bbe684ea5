import { WorkerUsageError } from '@circlet/common';
import type { ImageDataset } from '@circlet/data';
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
import { readCounts, writeCounts } from './distractor-counts-file.ts';
import { itemsOfPart } from './measured-items.ts';
import { mustBeWritable } from './output-file.ts';
import type { CountedShare, DistractorShare } from './protocol-flags.ts';
import type { CountedPart, Printable, Protocol, ProtocolInput, Scoring } from './scoring.ts';
import { engineSimilarity } from './similarity.ts';

/** As the challenge has it. InsightFace's list names some 27,000 more, which would make the headline another's. */
const MOST_DISTRACTORS = 1_000_000;

/** Distractors embedded and compared at a time: 8 MiB of embeddings of 512 dimensions. */
const BLOCK = 4096;

/** InsightFace's remove_noises.py fills the places of noisy probes; its noisy distractors are too far from all to matter. */
const NOISY = 'left out; the reference program puts the clean centre of the person in the place of a noisy probe';

/**
 * MegaFace's challenge 1: images of the part `query` are probes, the first million of `gallery` distractors. They go by in blocks; however
 * many there are, one block is in memory. Several processes can count a part each, and another one scores what they have written.
 */
export function distractorsProtocol(share: DistractorShare | undefined): Protocol<DistractorScores | CountedPart> {
  return (dataset) => {
    const probes = itemsOfPart(dataset, 'query');
    const distractors = itemsOfPart(dataset, 'gallery').subarray(0, MOST_DISTRACTORS);
    if (probes.length === 0 || distractors.length === 0) {
      throw new WorkerUsageError(
        `--protocol=megaface: expected probes and distractors, ${dataset.name} has ${probes.length} and ${distractors.length}; ` +
          'give a folder with facescrub_lst and megaface_lst',
      );
    }
    if (share?.kind === 'merge') return { items: probes, score: merged(share.files, dataset, distractors.length) };
    const range = share === undefined ? { first: 0, count: distractors.length } : rangeOf(share, distractors.length);
    const score: Score<DistractorScores | CountedPart> =
      share === undefined
        ? async (input) => scoresOf(input, await count(input, distractors, range))
        : countedPart(share, distractors, range);
    return { items: probes, numFurther: range.count, score };
  };
}

type Score<S> = Scoring<S>['score'];

function countedPart(share: CountedShare, distractors: Int32Array, range: DistractorRange): Score<CountedPart> {
  mustBeWritable('--counts', share.counts);
  return async (input) => {
    const counts = await count(input, distractors, range);
    writeCounts(share.counts, { model: input.model, data: input.dataset.fingerprint }, counts);
    const numProbes = input.items_N.length;
    return {
      protocol: 'megaface-part',
      numProbes,
      numDistractors: counts.impostors.reduce((sum, cell) => sum + cell, 0) / numProbes,
      conventions: { scores: `of all ${share.numParts} parts together, by --merge; this one is in ${share.counts}` },
    };
  };
}

/** Reads the counts before anything is embedded, so that a part that is missing is told of at once. */
function merged(files: readonly string[], dataset: ImageDataset, numDistractors: number): Score<DistractorScores> {
  const models = new Map<string, string>();
  let counts: DistractorCounts | undefined;
  for (const file of files) {
    const read = readCounts(file);
    if (read.origin.data !== dataset.fingerprint) {
      throw new WorkerUsageError(
        `--merge: the counts in ${file} come from other data than ${dataset.name}; count that part again`,
      );
    }
    models.set(file, read.origin.model);
    // One after the other: two of them are in memory, however many there are.
    counts = mergeDistractorCounts(counts === undefined ? [read.counts] : [counts, read.counts]);
  }
  const all = counts as DistractorCounts;
  mustCountAll(all.ranges, numDistractors);
  return (input) => {
    const { model: own } = input;
    for (const [file, model] of models) {
      if (model === own) continue;
      throw new WorkerUsageError(
        `--merge: the counts in ${file} come from another model or --flip setting; count that part again with the same model and flags`,
      );
    }
    const scores = scoresOf(input, all);
    return Promise.resolve({ ...scores, numBrokenElsewhere: numDistractors - scores.numDistractors });
  };
}

async function count(input: ProtocolInput, distractors: Int32Array, range: DistractorRange): Promise<DistractorCounts> {
  const end = range.first + range.count;
  async function* blocks(): AsyncGenerator<DistractorBlock> {
    for (let begin = range.first; begin < end; begin += BLOCK) {
      const { embeddings_ND, items_N } = await input.embed(distractors.subarray(begin, Math.min(end, begin + BLOCK)));
      let position = begin - 1;
      const positions = items_N.map((item) => (position = distractors.indexOf(item, position + 1)));
      yield { embeddings: embeddings_ND, positions };
    }
  }
  const sizes = sizesUpTo(distractors.length);
  using similarityBlock = engineSimilarity();
  const counts = await countDistractors({
    probes: labelled(input.dataset, input, input.dimension),
    distractors: blocks(),
    sizes,
    similarityBlock,
  });
  return { ...counts, ranges: [range] }; // Broken ones at either end are in it.
}

function scoresOf(input: ProtocolInput, counts: DistractorCounts): Printable<DistractorScores> {
  const scores = evaluateDistractors({ probes: labelled(input.dataset, input, input.dimension), counts });
  // Only noise lists have images passed over.
  const hasNoisy = input.dataset.ignored.notAnImage > 0;
  return { ...scores, conventions: { ...scores.conventions, ...(hasNoisy && { noisy: NOISY }) } };
}

/** Whole blocks: the same images are embedded and compared together as in one process, so that scores have the same bits. */
function rangeOf({ part, numParts }: CountedShare, numDistractors: number): DistractorRange {
  const numBlocks = Math.ceil(numDistractors / BLOCK);
  const endOf = (parts: number): number => Math.min(numDistractors, BLOCK * Math.floor((parts * numBlocks) / numParts));
  const first = endOf(part - 1);
  return { first, count: endOf(part) - first };
}

/** 10, 100, … as the challenge draws its curves, and all. */
function sizesUpTo(numDistractors: number): number[] {
  const powers = Array.from({ length: 7 }, (_, power) => 10 ** power);
  return [...powers.filter((size) => size >= 10 && size < numDistractors), numDistractors];
}
