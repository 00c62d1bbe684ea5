import { readable, WorkerUsageError } from '@circlet/common';
import type { ImageDataset } from '@circlet/data';
import {
  type CameraEmbeddings,
  evaluateDrawnGallery,
  evaluateReIdentification,
  evaluateVerification,
  type ReIdentificationScores,
  type ReRanking,
  type VerificationScores,
} from '@circlet/evaluation';
import { type Embedded, labelled, labelsOf } from '../embed/embed-items.ts';
import { distractorsProtocol } from './distractors-protocol.ts';
import { embeddedRows, matchRules } from './match-rules.ts';
import { measuredItems } from './measured-items.ts';
import { builtInPairs, pairsProtocol } from './pairs.ts';
import type { DistractorShare } from './protocol-flags.ts';
import { scoreRetrieval } from './score-held-out.ts';
import type { Printable, Protocol, ProtocolInput, Scoring } from './scoring.ts';
import { engineSimilarity } from './similarity.ts';
import { identificationProtocol, templatesProtocol } from './templates-protocol.ts';

/** The options of `circlet evaluate` that select and configure the protocol: a benchmark's rules of evaluation. */
export interface ProtocolOptions {
  readonly protocol: string | undefined;
  /** The path of a list of pairs to verify, such as LFW's pairs.txt. */
  readonly pairs: string | undefined;
  /** Further values of K for Recall@K and CMC@K. */
  readonly ks: readonly number[] | undefined;
  readonly reRanking: ReRanking | undefined;
  /** Whether CMC is over galleries with one image of each person. */
  readonly singleShot: boolean;
  /** The file that receives the points of the ROC curve. */
  readonly curve: string | undefined;
  /** This process's part of a MegaFace evaluation that several processes share. Without one, it does everything. */
  readonly share: DistractorShare | undefined;
  /** The path of the data. */
  readonly data: string;
}

/** Given a data set, each protocol returns the images to embed and the function that scores them. */
const protocols: Readonly<Record<string, (options: ProtocolOptions) => Protocol>> = {
  retrieval: ({ ks = [] }) =>
    onAllImages(async (input) => ({
      ...(await scoreRetrieval(input.dataset, input, input.dimension, { ks, onShare: input.onShare })),
    })),
  // Verification has no options. It scores the data set's own list of pairs, or else all pairs of its images.
  verification: () => (dataset) =>
    dataset.pairs === undefined ? onAllImages(allPairs)(dataset) : builtInPairs(dataset, dataset.pairs),
  're-identification': (options) => onAllImages((input) => reIdentification(input, options)),
  templates: ({ data }) => templatesProtocol(data),
  identification: ({ data }) => identificationProtocol(data),
  megaface: ({ share: jobOfProcess }) => distractorsProtocol(jobOfProcess),
};

const PROTOCOLS_WITH_CURVE: readonly string[] = ['verification', 'templates', 'megaface'];

/** Returns the protocol that the flags select, or else the data's default. @throws WorkerUsageError, PairListError */
export function protocolOf(options: ProtocolOptions): Protocol {
  const { protocol, pairs, ks, reRanking, singleShot, curve, share } = options;
  const protocolNamed = (name: string): Protocol => {
    const factory = Object.hasOwn(protocols, name) ? protocols[name] : undefined;
    if (factory !== undefined) return factory(options);
    throw new WorkerUsageError(`--protocol: expected ${Object.keys(protocols).join(', ')}, got '${name}'`);
  };
  const requested = protocol ?? (pairs === undefined ? undefined : 'verification');
  // This call only rejects an unknown name, before the data is opened.
  if (requested !== undefined) protocolNamed(requested);
  if (pairs !== undefined && requested !== 'verification') {
    throw new WorkerUsageError(
      `--pairs needs --protocol=verification, not --protocol=${requested}; leave one of them out`,
    );
  }
  const requireProtocol = (flag: string, needed: string): void => {
    if (requested === needed) return;
    throw new WorkerUsageError(
      `${flag} needs --protocol=${needed}, got ${requested ?? 'none'}; pass that protocol, or leave the flag out`,
    );
  };
  if (reRanking !== undefined) requireProtocol('--re-rank', 're-identification');
  if (singleShot) requireProtocol('--single-shot', 're-identification');
  if (ks !== undefined && requested !== undefined && requested !== 'retrieval' && requested !== 're-identification') {
    throw new WorkerUsageError(
      `--ks applies only to retrieval and re-identification, not to --protocol=${requested}; leave it out`,
    );
  }
  if (curve !== undefined && requested !== undefined) assertHasCurve(requested);
  if (share !== undefined) requireProtocol(`--${share.kind}`, 'megaface');
  if (share?.kind === 'part' && curve !== undefined) {
    throw new WorkerUsageError(
      '--curve cannot be computed from one part of the distractors; pass it together with --merge',
    );
  }
  if (pairs !== undefined) return pairsProtocol(pairs);
  return (dataset) => {
    const name = requested ?? (dataset.pairs === undefined ? 'retrieval' : 'verification');
    if (curve !== undefined) assertHasCurve(name);
    return protocolNamed(name)(dataset);
  };
}

/** @throws WorkerUsageError */
function assertHasCurve(protocol: string): void {
  if (PROTOCOLS_WITH_CURVE.includes(protocol)) return;
  throw new WorkerUsageError(
    `--curve needs --protocol=verification, templates or megaface, got ${protocol}; pass one of them, or leave the flag out`,
  );
}

/** Returns a protocol that scores all evaluated images. A similarity threshold can be calibrated on their labels. */
function onAllImages(score: Scoring['score']): Protocol {
  return (dataset) => {
    const items = measuredItems(dataset);
    const classes = new Set(labelsOf(dataset, items));
    if (classes.size > 1) return { items, calibration: 'labels', score };
    const [only = 0] = classes;
    throw new WorkerUsageError(
      `${dataset.name} has only one class to evaluate ("${readable(dataset.classes[only] ?? '', 100)}"), so every match would be right. ` +
        'Give each class its own folder, list the labels in a table, or take them from file names with --name-pattern.' +
        dataset.caveats.map((caveat) => `\n${caveat}`).join(''),
    );
  };
}

async function allPairs(input: ProtocolInput): Promise<Printable<VerificationScores>> {
  const { isSamePairValid } = matchRules(input.dataset, input.items_N);
  return { ...(await evaluateVerification({ ...metricInput(input), isSamePairValid })) };
}

async function reIdentification(
  input: ProtocolInput,
  { ks, reRanking, singleShot }: ProtocolOptions,
): Promise<Printable<ReIdentificationScores>> {
  const { queries, gallery } = matchRules(input.dataset, input.items_N);
  const hasCameras = input.items_N.every((item) => input.dataset.items.at(item)?.sourceIndex !== undefined);
  if (singleShot && !hasCameras && queries === gallery && reRanking === undefined) {
    return { ...(await evaluateDrawnGallery({ ...metricInput(input), ...(ks !== undefined && { ks }) })) };
  }
  const withCameras = (rows: readonly number[]): CameraEmbeddings => {
    const embedded = embeddedRows(input, input.dimension, rows);
    return { ...metricInput(input, embedded), cameras: requireCameras(input.dataset, embedded) };
  };
  const scores = await evaluateReIdentification({
    queries: withCameras(queries),
    gallery: withCameras(gallery),
    similarityBlock: engineSimilarity(),
    onShare: input.onShare,
    singleShot,
    ...(ks !== undefined && { ks }),
    ...(reRanking !== undefined && { reRanking }),
  });
  return { ...scores };
}

/** Returns labelled embeddings for a metric, with the function that computes their cosines on TensorFlow. */
function metricInput(input: ProtocolInput, embedded: Embedded = input) {
  const { dimension, dataset, onShare } = input;
  return { ...labelled(dataset, embedded, dimension), similarityBlock: engineSimilarity(), onShare };
}

/** @throws WorkerUsageError if an image has no camera */
function requireCameras(dataset: ImageDataset, { items_N }: Embedded): Int32Array {
  const withoutCamera = items_N.find((item) => dataset.items.at(item)?.sourceIndex === undefined);
  if (withoutCamera === undefined) return items_N.map((item) => dataset.items.at(item)?.sourceIndex as number);
  throw new WorkerUsageError(
    `re-identification needs the camera of every image, ${dataset.items.at(withoutCamera)?.id} has none; ` +
      `extract it from the file names with --camera-pattern, for example _c(\\d) for Market-1501. To score data without cameras, leave out --protocol`,
  );
}
