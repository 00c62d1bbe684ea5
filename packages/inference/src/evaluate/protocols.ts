import { readable, WorkerUsageError } from '@circlet/common';
import type { ImageDataset } from '@circlet/data';
import {
  type CameraEmbeddings,
  evaluateReIdentification,
  evaluateVerification,
  type ReIdentificationScores,
  type ReRanking,
} from '@circlet/evaluation';
import { type Embedded, labelled, labelsOf } from '../embed/embed-items.ts';
import { distractorsProtocol } from './distractors-protocol.ts';
import { maybeCamerasOf, measuredItems, queriesAndGallery } from './measured-items.ts';
import { ownPairs, pairsProtocol } from './pairs.ts';
import type { DistractorShare } from './protocol-flags.ts';
import { scoreUnseen } from './score-held-out.ts';
import type { Printable, Protocol, ProtocolInput, Scoring } from './scoring.ts';
import { engineSimilarity } from './similarity.ts';
import { identificationProtocol, templatesProtocol } from './templates-protocol.ts';

/** What the command line says of scoring. */
export interface ProtocolOptions {
  readonly protocol: string | undefined;
  readonly pairs: string | undefined;
  /** K of further Recall@K and CMC@K. */
  readonly ks: readonly number[] | undefined;
  readonly reRanking: ReRanking | undefined;
  /** Whether CMC is over galleries with one image of each person. */
  readonly singleShot: boolean;
  /** Where the points of a curve are written. */
  readonly curve: string | undefined;
  /** What of MegaFace's distractors this process does. Absent: all. */
  readonly share: DistractorShare | undefined;
  /** Where the data is. */
  readonly data: string;
}

const protocols: Readonly<Record<string, (options: ProtocolOptions) => Protocol>> = {
  retrieval: ({ ks }) =>
    measured(async (input) => ({ ...(await scoreUnseen(input.dataset, input, input.dimension, ks)) })),
  verification: () => (dataset) =>
    dataset.pairs === undefined
      ? measured(async (input) => ({ ...(await evaluateVerification(compared(input, input))) }))(dataset)
      : ownPairs(dataset, dataset.pairs),
  're-identification': (options) => measured((input) => reIdentification(input, options)),
  templates: ({ data }) => templatesProtocol(data),
  identification: ({ data }) => identificationProtocol(data),
  megaface: ({ share }) => distractorsProtocol(share),
};

const WITH_CURVE: readonly string[] = ['verification', 'templates', 'megaface'];

/**
 * What `--protocol` and `--pairs` ask for. Without either it is verification of the pairs that the data set brings with it, else
 * retrieval; `--pairs` is verification.
 *
 * @throws WorkerUsageError, and whatever is wrong with the list of pairs
 */
export function protocolOf(options: ProtocolOptions): Protocol {
  const { protocol, pairs, ks, reRanking, singleShot, curve, share } = options;
  const make = (name: string): Protocol => {
    const made = Object.hasOwn(protocols, name) ? protocols[name] : undefined;
    if (made !== undefined) return made(options);
    throw new WorkerUsageError(`--protocol: expected ${Object.keys(protocols).join(', ')}, got '${name}'`);
  };
  const asked = protocol ?? (pairs === undefined ? undefined : 'verification');
  if (asked !== undefined) make(asked);
  if (pairs !== undefined && asked !== 'verification') {
    throw new WorkerUsageError(`--pairs needs --protocol=verification, not --protocol=${asked}; leave one of them out`);
  }
  if (reRanking !== undefined && asked !== 're-identification') {
    throw new WorkerUsageError(
      `--re-rank needs --protocol=re-identification, got ${asked ?? 'none'}; pass that protocol, or leave the flag out`,
    );
  }
  if (singleShot && asked !== 're-identification') {
    throw new WorkerUsageError(
      `--single-shot needs --protocol=re-identification, got ${asked ?? 'none'}; pass that protocol, or leave the flag out`,
    );
  }
  if (ks !== undefined && asked !== undefined && asked !== 'retrieval' && asked !== 're-identification') {
    throw new WorkerUsageError(
      `--ks applies only to retrieval and re-identification, not to --protocol=${asked}; leave it out`,
    );
  }
  if (curve !== undefined && asked !== undefined) mustHaveCurve(asked);
  if (share !== undefined && asked !== 'megaface') {
    const flag = share.kind === 'merge' ? '--merge' : '--part';
    throw new WorkerUsageError(
      `${flag} needs --protocol=megaface, got ${asked ?? 'none'}; pass that protocol, or leave the flag out`,
    );
  }
  if (share?.kind === 'part' && curve !== undefined) {
    throw new WorkerUsageError(
      '--curve cannot be computed from one part of the distractors; pass it together with --merge',
    );
  }
  if (pairs !== undefined) return pairsProtocol(pairs);
  return (dataset) => {
    const name = asked ?? (dataset.pairs === undefined ? 'retrieval' : 'verification');
    if (curve !== undefined) mustHaveCurve(name);
    return make(name)(dataset);
  };
}

/** @throws WorkerUsageError */
function mustHaveCurve(protocol: string): void {
  if (WITH_CURVE.includes(protocol)) return;
  throw new WorkerUsageError(
    `--curve needs --protocol=verification, templates or megaface, got ${protocol}; pass one of them, or leave the flag out`,
  );
}

/** A protocol that embeds and scores everything that is measured. */
function measured(score: Scoring['score']): Protocol {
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

async function reIdentification(
  input: ProtocolInput,
  { ks, reRanking, singleShot }: ProtocolOptions,
): Promise<Printable<ReIdentificationScores>> {
  const parts = queriesAndGallery(input.dataset, input, input.dimension);
  const seen = (embedded: Embedded): CameraEmbeddings => ({
    ...compared(input, embedded),
    cameras: mustHaveCameras(input.dataset, embedded),
  });
  const scores = await evaluateReIdentification({
    // Without queries of its own, every image is one, against all others of other cameras.
    queries: seen(parts?.queries ?? input),
    gallery: seen(parts?.gallery ?? input),
    similarityBlock: engineSimilarity(),
    singleShot,
    ...(ks !== undefined && { ks }),
    ...(reRanking !== undefined && { reRanking }),
  });
  return { ...scores };
}

function compared({ dimension, dataset }: ProtocolInput, embedded: Embedded) {
  return { ...labelled(dataset, embedded, dimension), similarityBlock: engineSimilarity() };
}

/** @throws WorkerUsageError where an image has none */
function mustHaveCameras(dataset: ImageDataset, { items_N }: Embedded): Int32Array {
  const cameras = maybeCamerasOf(dataset, items_N);
  if (cameras !== null) return cameras;
  const unknown = items_N.find((item) => dataset.items.at(item)?.sourceIndex === undefined) as number;
  throw new WorkerUsageError(
    `re-identification needs the camera of every image, ${dataset.items.at(unknown)?.id} has none; ` +
      `extract it from the file names with --camera-pattern, for example _c(\\d) for Market-1501`,
  );
}
