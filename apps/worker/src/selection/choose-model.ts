// Fine-tuning can make a model worse, so a run validates several candidates and saves the best. A candidate is a
// backbone and the linear layer after it (the projection, such as a whitening). Up to four backbones compete:
//
//   key of its weights and features   name for the user
//   stepKey(step)                     trained
//   PRETRAINED                        pretrained (the key is also the name)
//   NATIVE_SIZE_KEY                   pretrained, at its own 224×224
//   MEAN_KEY                          half trained, half pretrained
//
// They are loaded into the trainer in turn, which overwrites its weights. All ranks embed images, but only rank 0 gets
// features, candidates and a winner.
import { isDeepStrictEqual } from 'node:util';
import type { Embedded } from '@circlet/inference';
import { type Recipe, whitensAgain, withPretrainedInput } from '@circlet/recipe';
import {
  broadcastJson,
  copyState,
  rateFactorOf,
  readWeightsOf,
  type StateTensor,
  type Trainer,
  type Weights,
} from '@circlet/training';
import type { HeldOut } from '@circlet/training/loader';
import { broadcastFlag } from '../loop/broadcast-scalar.ts';
import { type EvaluationContext, featuresOf, type HeldOutScores, scoreFeatures, stepKey } from '../loop/evaluation.ts';
import type { Progress } from '../loop/progress.ts';
import { ValidationStopped } from '../loop/validation.ts';
import { writeModel } from '../loop/write-model.ts';
import {
  type BackboneFeatures,
  backboneFeatures,
  bestCandidate,
  type Candidate,
  candidatesOf,
  finalProjection,
  PRETRAINED,
  pretrainedCandidates,
} from './candidates.ts';
import { readPretrained } from './pretrained-weights.ts';

/** The outcome of a run's choice. All but `step` are empty or null on other ranks than 0. */
export interface Choice {
  readonly candidates: readonly Candidate[];
  readonly winner?: Candidate | undefined;
  /** The step of the chosen backbone, which is 0 for the pretrained one. */
  readonly step: number;
  /** These are the metrics on the held-out images. The trained model has its own only if the pretrained backbone won. */
  readonly chosen: HeldOutScores | null;
  readonly pretrained?: HeldOutScores | null;
  readonly trained?: (HeldOutScores & { readonly step: number }) | null;
}

/** The key of the pretrained backbone at its native input size and crop. */
export const NATIVE_SIZE_KEY = 'the pretrained model at its own size';
const MEAN_KEY = 'the half-trained model';
const TRAINED_NAME = 'trained';

interface Selection extends EvaluationContext {
  /** The weights of each backbone, by its key. */
  readonly backbones: Map<string, Weights>;
  /** The recipe and network with the pretrained model's native input size. Both are null if that is not tried. */
  readonly nativeRecipe: Recipe | null;
  readonly nativeEmbedder: Trainer | null;
}

interface TrainedModel {
  readonly step: number;
  readonly key: string;
  readonly backbone: Weights;
  readonly projection: Weights;
  readonly features: BackboneFeatures;
}

/**
 * Chooses, evaluates and writes the final model. Every rank must call it. Training cannot continue afterwards.
 *
 * @throws ValidationStopped if a stop interrupts it. Nothing is written then, and the trainer has its own model again.
 */
export async function chooseModel(context: EvaluationContext, progress: Progress): Promise<Choice> {
  const trained = await readTrainedModel(context);
  try {
    return await compareCandidates(context, progress, trained);
  } catch (error) {
    if (error instanceof ValidationStopped)
      context.trainer.loadWeights(new Map([...trained.backbone, ...trained.projection]));
    throw error;
  }
}

async function compareCandidates(
  context: EvaluationContext,
  progress: Progress,
  trained: TrainedModel,
): Promise<Choice> {
  const candidates = await candidatesOf(context, TRAINED_NAME, trained.key, trained.projection, trained.features);

  // The other three are scored, if the recipe asks for a comparison with the pretrained model.
  const pretrained = await loadPretrained(context, progress, trained.backbone);
  const nativeRecipe = pretrained && withPretrainedInput(context.recipe);
  await using nativeEmbedder = nativeRecipe && context.createEmbedder(nativeRecipe);
  const backbones = new Map([[trained.key, trained.backbone]]);
  const selection: Selection = { ...context, backbones, nativeRecipe, nativeEmbedder };
  if (pretrained !== null) {
    backbones.set(PRETRAINED, pretrained).set(NATIVE_SIZE_KEY, pretrained);
    const atRunSize = await pretrainedCandidates(context);
    // The first of these is the untouched model, and the second is the whitened one.
    const untouchedProjection = atRunSize[0]?.projection ?? null;
    const atNativeSize = await nativeSizeCandidates(selection, untouchedProjection);
    const averaged = await meanCandidates(selection, pretrained, trained);
    // The earlier candidate wins a tie.
    candidates.unshift(...atNativeSize, ...atRunSize);
    candidates.push(...averaged);
  }
  return await testAndSaveBest(selection, candidates, trained);
}

async function readTrainedModel(context: EvaluationContext): Promise<TrainedModel> {
  const { step } = context.trainer;
  const key = stepKey(step);
  const backbone = await readWeightsOf(context.trainer, 'backbone');
  const withTrainImages = refitsWhitening(context);
  const projection = await readWeightsOf(context.trainer, 'projection');
  return { step, key, backbone, projection, features: await backboneFeatures(context, key, withTrainImages) };
}

/** Tells whether the trained backbone gets a new whitening, which costs a pass over training images. */
function refitsWhitening({ trainer, data, recipe }: EvaluationContext): boolean {
  // A linear probe trains the projection itself, so no whitening may replace it.
  if (recipe.model.whitening !== true || recipe.model.linearProbe === true) return false;
  const wasWhitenedBeforeTraining = recipe.validation.keepPretrained === true;
  if (!wasWhitenedBeforeTraining) return true;
  // A second whitening must be cheap in comparison with the training.
  const numTrainedImages = trainer.step * recipe.batch.global;
  const areFrozenLayersCached = trainer.stem !== undefined;
  return whitensAgain(numTrainedImages, data.trainSample.items.length, areFrozenLayersCached);
}

async function nativeSizeCandidates(selection: Selection, projection: Weights | null): Promise<Candidate[]> {
  const { nativeRecipe } = selection;
  if (nativeRecipe === null) return [];
  const [height, width] = nativeRecipe.model.inputShape;
  const crop = nativeRecipe.data.resize.fit === 'cover' ? ' crop' : '';
  const name = `pretrained, at its own ${height}×${width}${crop}`;
  const validation = await loadAndEmbed(selection, NATIVE_SIZE_KEY, selection.data.validation as HeldOut);
  return await candidatesOf(selection, name, NATIVE_SIZE_KEY, projection, { validation, train: null });
}

async function meanCandidates(selection: Selection, pretrained: Weights, trained: TrainedModel): Promise<Candidate[]> {
  if (selection.recipe.validation.interpolate !== true) return [];
  selection.backbones.set(MEAN_KEY, meanWeights(pretrained, trained.backbone));
  // The mean of two nearby networks gives about the mean of their features, which saves a pass for the whitening.
  const train = meanFeatures((await backboneFeatures(selection, PRETRAINED)).train, trained.features.train);
  const validation = await loadAndEmbed(selection, MEAN_KEY, selection.data.validation as HeldOut);
  const name = 'half trained, half pretrained';
  return await candidatesOf(selection, name, MEAN_KEY, trained.projection, { validation, train });
}

/** Scores the best candidate on the test images, beside the trained and the pretrained model, and writes it. */
async function testAndSaveBest(selection: Selection, candidates: Candidate[], trained: TrainedModel): Promise<Choice> {
  const { trainer, group, backbones } = selection;
  const winner = bestCandidate(selection, candidates);
  // A rank without a winner falls back on the trained model, and rank 0's choice of backbone holds for all.
  const chosenKey = await broadcastJson(group, 0, winner?.backbone ?? trained.key, 'chosen model');
  const hasPretrainedWon = chosenKey === PRETRAINED || chosenKey === NATIVE_SIZE_KEY;
  const chosenProjection = winner === undefined ? trained.projection : await finalProjection(winner);

  const projectionOf = (name: string): Weights | undefined => candidates.find((each) => each.name === name)?.projection;
  const trainedScores = hasPretrainedWon ? await testScores(selection, trained.key, projectionOf(TRAINED_NAME)) : null;
  const baselineKey = chosenKey === NATIVE_SIZE_KEY ? NATIVE_SIZE_KEY : PRETRAINED;
  const chosenScores = await testScores(selection, chosenKey, chosenProjection);
  const hasBaseline = backbones.has(PRETRAINED);
  const baselineScores = hasBaseline ? await testScores(selection, baselineKey, projectionOf(PRETRAINED)) : null;

  // `startOver` resets the step to 0, and all variables to their initial values.
  if (hasPretrainedWon) trainer.startOver();
  trainer.loadWeights(new Map([...(backbones.get(chosenKey) as Weights), ...chosenProjection]));
  await writeModel(selection);
  const step = hasPretrainedWon ? 0 : trained.step;
  const trainedWithStep = trainedScores && { ...trainedScores, step: trained.step };
  return { candidates, winner, step, trained: trainedWithStep, chosen: chosenScores, pretrained: baselineScores };
}

async function testScores(selection: Selection, key: string, projection?: Weights): Promise<HeldOutScores | null> {
  const { trainer, data } = selection;
  if (data.test === null) return null;
  const features = await loadAndEmbed(selection, key, data.test);
  // Embedding is a collective op, so a rank without the projection may return only after it.
  if (projection === undefined) return null;
  trainer.loadWeights(projection);
  return await scoreFeatures(selection, data.test, features);
}

function loadAndEmbed(selection: Selection, key: string, images: HeldOut): Promise<Embedded | null> {
  const { trainer, backbones, nativeRecipe, nativeEmbedder } = selection;
  const isNative = key === NATIVE_SIZE_KEY && nativeRecipe !== null && nativeEmbedder !== null;
  const embedder = isNative ? nativeEmbedder : trainer;
  embedder.loadWeights(backbones.get(key) as Weights);
  return featuresOf(selection, isNative ? images.preparedFor(nativeRecipe) : images, key, embedder);
}

/** Gives all ranks the pretrained weights, and returns the backbone's. It warns and returns null if they cannot be scored. */
async function loadPretrained(
  context: EvaluationContext,
  progress: Progress,
  trained: Weights,
): Promise<Weights | null> {
  const { trainer, group, data, recipe, log } = context;
  if (recipe.validation.keepPretrained !== true) return null;
  let isLoaded = false;
  if (group.rank === 0) {
    try {
      trainer.loadWeights(await readPretrained(context, progress.pretrained));
      isLoaded = true;
    } catch (error) {
      const { message } = error as Error;
      log('warn', `the trained model is kept without a comparison with the pretrained one: ${message}`);
    }
  }
  if (!(await broadcastFlag(group, 'initial weights', isLoaded))) return null;
  await copyState(trainer, group, 0);
  const pretrained = await readWeightsOf(trainer, 'backbone');
  // All candidates share the cached output of the frozen layers, unless a resumed run trained them before it froze them.
  const isFrozen = (name: string): boolean =>
    recipe.model.linearProbe === true || rateFactorOf(recipe.optimizer, name) === 0;
  const wasTrainedBeforeFreezing = ([name, { values }]: [string, StateTensor]): boolean =>
    isFrozen(name) && !isDeepStrictEqual(values, trained.get(name)?.values);
  if ([...pretrained].some(wasTrainedBeforeFreezing)) data.dropCachedFeatures();
  return pretrained;
}

function meanWeights(first: Weights, second: Weights): Weights {
  const meanOf = (name: string, values: Float32Array): Float32Array => mean(values, second.get(name)?.values ?? values);
  return new Map([...first].map(([name, { shape, values }]) => [name, { shape, values: meanOf(name, values) }]));
}

function meanFeatures(first: Embedded | null, second: Embedded | null): Embedded | null {
  if (first === null || second?.items_N.length !== first.items_N.length) return null;
  return { items_N: first.items_N, embeddings_ND: mean(first.embeddings_ND, second.embeddings_ND) };
}

function mean(first: Float32Array, second: Float32Array): Float32Array {
  return first.map((value, at) => (value + (second[at] as number)) / 2);
}
