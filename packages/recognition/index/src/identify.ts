// Identifying a query, which is an image or a vector, takes three steps: find the nearest enrolled items, score their
// labels, and name the best label if it reaches the threshold. The caller may give that threshold. Otherwise it is
// calibrated on the enrolled items.
import type { Calibrator } from './calibrator.ts';
import type {
  Calibration,
  EmbeddedFace,
  Identification,
  IdentifiedBox,
  IdentifyOptions,
  IndexModel,
  Match,
  Query,
} from './contract.ts';
import { IndexInputError } from './errors.ts';
import { checkedBoxes, checkedInteger, checkedKeys, imageBytes, isVector, pathOf, unitVector } from './inputs.ts';
import { boxText, embed, embedBoxes, faceFault, isFaceModel } from './regions.ts';
import { type LabelScore, MIN_DISTANCE, NEIGHBOURS as SCORED_NEIGHBOURS, scoreLabels } from './score-labels.ts';
import type { Store } from './store.ts';

/** The enrolled items, with the model that embedded them and their calibration. */
interface Gallery {
  readonly store: Store;
  readonly model: IndexModel;
  readonly thresholds: Calibrator;
}

type Answer = Pick<Identification, 'label' | 'similarity' | 'neighbours'>;

const DEFAULT_NEIGHBOURS = 10;
const noAnswer = (): Answer => ({ label: null, similarity: null, neighbours: [] });

export async function identify(gallery: Gallery, query: Query, options: IdentifyOptions = {}): Promise<Identification> {
  const { model, thresholds } = gallery;
  const { k } = checkedKeys(options, 'k', 'threshold', 'falseIdentificationRate');
  if (isFaceModel(model) && !isVector(query)) {
    const faces = await model.embedFaces(pathOf(query) ?? (await imageBytes(query)));
    return await identifyFaces(gallery, faces, options);
  }
  const calibration = await thresholds.current(options);
  return { ...(await answerFor(gallery, query, calibration, k)), ...calibration };
}

async function answerFor(
  gallery: Gallery,
  query: Query,
  calibration: Calibration,
  k = DEFAULT_NEIGHBOURS,
): Promise<Answer> {
  const vector = await vectorOf(gallery, query);
  const matches = await nearest(gallery, vector, Math.max(SCORED_NEIGHBOURS, checkedInteger('k', k, 1)));
  // A caller's threshold is one for pairs of images, so it applies to the nearest item.
  let best: LabelScore | undefined = matches[0];
  if (calibration.basis !== 'given') {
    // A calibrated one applies to the similarity to a weighted mean of a label's items.
    const neighbours = matches.slice(0, SCORED_NEIGHBOURS);
    const [rankedLabels = []] = await scoreLabels(gallery.store, gallery.model, [{ vector, neighbours }]);
    best = rankedLabels[0];
  }
  const label = best !== undefined && best.similarity >= calibration.threshold ? best.label : null;
  return { label, similarity: best?.similarity ?? null, neighbours: matches.slice(0, k) };
}

export async function vectorOf({ model }: Gallery, query: Query): Promise<Float32Array> {
  return isVector(query) ? unitVector(query, model) : await embed(model, pathOf(query) ?? (await imageBytes(query)));
}

export async function nearest(
  { store, model }: Gallery,
  vector: Float32Array,
  k: number = DEFAULT_NEIGHBOURS,
): Promise<Match[]> {
  const [matches = []] = await store.nearest(model, [{ vector }], checkedInteger('k', k, 1));
  // Rounding may carry an image's similarity to itself past 1, or leave it short of a threshold of 1.
  const clamp = (similarity: number): number => (similarity > 1 - MIN_DISTANCE ? 1 : Math.max(-1, similarity));
  return matches.map((match) => ({ ...match, similarity: clamp(match.similarity) }));
}

/** Identifies each face, and warns of small or blurred ones. The top-level answer is that of the first, main face. */
export async function identifyFaces(
  gallery: Gallery,
  found: readonly EmbeddedFace[],
  options: IdentifyOptions = {},
): Promise<Identification> {
  const { k } = checkedKeys(options, 'k', 'threshold', 'falseIdentificationRate');
  const calibration = await gallery.thresholds.current(options);
  const answers = await Promise.all(
    found.map(async ({ embedding, ...face }) => ({
      ...face,
      ...(await answerFor(gallery, embedding, calibration, k)),
    })),
  );
  const faults = found.map(faceFault);
  // Tiny faces match each other, so a calibrated threshold names none of them.
  const isNameless = (at: number): boolean => faults[at]?.kind === 'small-face' && calibration.basis !== 'given';
  const faces = answers.map((face, at) => (isNameless(at) ? { ...face, label: null } : face));
  const faceDoubts = found.flatMap(({ box }, at) => {
    const fault = faults[at];
    return fault ? { ...fault, items: [], box } : [];
  });
  const warnings = [...calibration.warnings, ...faceDoubts.map(({ message }) => message)];
  const doubts = [...calibration.doubts, ...faceDoubts];
  const { label, similarity, neighbours } = faces[0] ?? noAnswer();
  return { label, similarity, neighbours, ...calibration, faces, warnings, doubts };
}

/** Identifies the crop, or the face, in each of the given boxes. The top-level answer is that of the first box. */
export async function identifyBoxes(
  gallery: Gallery,
  query: Query,
  given: unknown,
  options: IdentifyOptions,
): Promise<Identification> {
  const { model } = gallery;
  if (isVector(query)) throw new IndexInputError('Boxes are parts of an image. Give the image, not its vector.');
  const boxes = checkedBoxes(given);
  const embedded = await embedBoxes(model, query, boxes);
  const blank = { ...noAnswer(), ...(await gallery.thresholds.current(options)) };
  const answers = await Promise.all(
    embedded.map(async (found, at): Promise<Identification> => {
      if (found?.face !== undefined) return await identifyFaces(gallery, [found.face], options);
      if (found !== null) return { ...blank, ...(await answerFor(gallery, found.embedding, blank, options.k)) };
      const box = `the box ${boxText(boxes[at] as number[])}`;
      const warning = isFaceModel(model) ? `No face was found in ${box}.` : `The image has no pixel in ${box}.`;
      return { ...blank, warnings: [...blank.warnings, warning] };
    }),
  );
  const [first = blank] = answers;
  const all = [first, ...answers];
  return {
    ...first,
    ...(isFaceModel(model) && { faces: answers.flatMap(({ faces = [] }) => faces) }),
    boxes: answers.map(({ label, similarity, neighbours }, at): IdentifiedBox => {
      return { box: boxes[at] as number[], label, similarity, neighbours };
    }),
    warnings: [...new Set(all.flatMap(({ warnings }) => warnings))],
    doubts: [...new Map(all.flatMap(({ doubts }) => doubts).map((doubt) => [doubt.message, doubt])).values()],
  };
}
