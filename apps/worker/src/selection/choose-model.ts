import { isDeepStrictEqual } from 'node:util';
import { type Embedded, putInitialWeights } from '@circlet/inference';
import { whitensAgain, withPretrainedInput } from '@circlet/recipe';
import {
  broadcastJson,
  copyState,
  rateFactorOf,
  readWeightsOf,
  type StateTensor,
  type Weights,
} from '@circlet/training';
import type { HeldOut } from '@circlet/training/loader';
import { broadcastFlag } from '../loop/broadcast-scalar.ts';
import { type EvaluationContext, featuresOf, type HeldOutScores, scoreFeatures, stepKey } from '../loop/evaluation.ts';
import { writeModel } from '../loop/write-model.ts';
import {
  backboneFeatures,
  bestCandidate,
  type Candidate,
  candidatesOf,
  finalProjection,
  PRETRAINED,
  pretrainedCandidates,
  validationImages,
} from './candidates.ts';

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

/** The key of the pretrained backbone at its native input size and crop (`validation.pretrainedInput`). */
export const PRETRAINED_INPUT = 'own input';
const INTERPOLATED = 'interpolated';
const TRAINED = 'trained';

/**
 * Chooses the final model among the candidates that the recipe allows, writes it, and evaluates it on the held-out
 * images beside the pretrained and the trained model. Every rank must call it. Training cannot continue afterwards.
 *
 * A candidate is a backbone and the linear layer after it (the projection, such as a whitening). `backbones` holds the
 * weights by key: the trained ones, the pretrained ones (at the run's input size and at their native one), and the mean
 * of both. Only rank 0 scores the candidates, and it broadcasts the winner's key.
 */
export async function chooseModel(context: EvaluationContext): Promise<Choice> {
  const { trainer, group, data, recipe } = context;
  const { step } = trainer;
  const trainedKey = stepKey(step);
  const backbones = new Map([[trainedKey, await readWeightsOf(trainer, 'backbone')]]);
  // A linear probe trains the projection itself, so no whitening may replace it. With `keepPretrained`,
  // `whitensAgain` decides if a refit is worth its pass over the images. `stem` is the cached frozen layers.
  const refitsWhitening =
    recipe.model.whitening === true &&
    recipe.model.linearProbe !== true &&
    (recipe.validation.keepPretrained !== true ||
      whitensAgain(step * recipe.batch.global, data.trainSample.items.length, trainer.stem !== undefined));
  const projection = await readWeightsOf(trainer, 'projection');
  const trainedFeatures = await backboneFeatures(context, trainedKey, refitsWhitening);
  const candidates = await candidatesOf(context, TRAINED, trainedKey, projection, trainedFeatures);

  const pretrained = await loadPretrained(context, backbones.get(trainedKey) as Weights);
  // `nativeRecipe` has the input size and crop of the pretrained model. It is null if that candidate is not tried.
  const nativeRecipe = pretrained && withPretrainedInput(recipe);
  await using nativeEmbedder = nativeRecipe && context.createEmbedder(nativeRecipe);
  const embed = (images: HeldOut, backbone: string): Promise<Embedded | null> => {
    const isNative = backbone === PRETRAINED_INPUT && nativeRecipe !== null && nativeEmbedder !== null;
    const embedder = isNative ? nativeEmbedder : trainer;
    embedder.loadWeights(backbones.get(backbone) as Weights);
    return featuresOf(context, isNative ? images.preparedFor(nativeRecipe) : images, backbone, embedder);
  };
  if (pretrained !== null) {
    backbones.set(PRETRAINED, pretrained).set(PRETRAINED_INPUT, pretrained);
    const untrained = await pretrainedCandidates(context);
    candidates.unshift(...untrained);
    const images = validationImages(context) as HeldOut;
    if (nativeRecipe !== null) {
      const [height, width] = nativeRecipe.model.inputShape;
      const crop = nativeRecipe.data.resize.fit === 'cover' ? ' crop' : '';
      const name = `pretrained, at its own ${height}×${width}${crop}`;
      const features = { validation: await embed(images, PRETRAINED_INPUT), train: null };
      candidates.unshift(
        ...(await candidatesOf(context, name, PRETRAINED_INPUT, untrained[0]?.projection ?? null, features)),
      );
    }
    if (recipe.validation.interpolate === true) {
      backbones.set(INTERPOLATED, meanWeights(pretrained, backbones.get(trainedKey) as Weights));
      // The mean of two nearby networks gives about the mean of their features, which saves a pass for the whitening.
      const train = meanFeatures((await backboneFeatures(context, PRETRAINED)).train, trainedFeatures.train);
      const features = { validation: await embed(images, INTERPOLATED), train };
      candidates.push(
        ...(await candidatesOf(context, 'half trained, half pretrained', INTERPOLATED, projection, features)),
      );
    }
  }

  const winner = bestCandidate(context, candidates);
  const chosenKey = await broadcastJson(group, 0, winner?.backbone ?? trainedKey, 'chosen model');
  const hasPretrainedWon = chosenKey === PRETRAINED || chosenKey === PRETRAINED_INPUT;
  const chosenProjection = winner === undefined ? projection : await finalProjection(winner);
  // `startOver` resets the step to 0, and all variables to their initial values.
  if (hasPretrainedWon) trainer.startOver();
  trainer.loadWeights(new Map([...(backbones.get(chosenKey) as Weights), ...chosenProjection]));
  await writeModel(context);

  const evaluate = async (backbone: string, weights: Weights | undefined): Promise<HeldOutScores | null> => {
    if (data.test === null) return null;
    const features = await embed(data.test, backbone);
    // A rank without the projection must still embed its images, so this check comes second.
    if (weights === undefined) return null;
    trainer.loadWeights(weights);
    return await scoreFeatures(context, data.test, features);
  };
  const projectionOf = (name: string): Weights | undefined => candidates.find((each) => each.name === name)?.projection;
  const trainedScores = hasPretrainedWon ? await evaluate(trainedKey, projectionOf(TRAINED)) : null;
  return {
    candidates,
    winner,
    step: hasPretrainedWon ? 0 : step,
    trained: trainedScores && { ...trainedScores, step },
    chosen: await evaluate(chosenKey, chosenProjection),
    pretrained:
      pretrained && (await evaluate(chosenKey === PRETRAINED_INPUT ? chosenKey : PRETRAINED, projectionOf(PRETRAINED))),
  };
}

/** Gives all ranks the pretrained weights, and returns the backbone's. It warns and returns null if they cannot be scored. */
async function loadPretrained(
  { trainer, group, recipe, log }: EvaluationContext,
  trained: Weights,
): Promise<Weights | null> {
  if (recipe.validation.keepPretrained !== true) return null;
  const skip = (reason: string): null => {
    if (group.rank === 0)
      log('warn', `the trained model is kept without a comparison with the pretrained one: ${reason}`);
    return null;
  };
  const load = (): Promise<boolean | null> =>
    putInitialWeights(trainer, recipe, () => undefined).then(
      () => true,
      ({ message }: Error) => skip(message),
    );
  const isLoaded = group.rank === 0 && (await load()) === true;
  if (!(await broadcastFlag(group, 'initial weights', isLoaded))) return null;
  await copyState(trainer, group, 0);
  const pretrained = await readWeightsOf(trainer, 'backbone');
  // All candidates share the cached output of the frozen layers, which a resumed run may have trained earlier.
  const wasTrainedBeforeFreezing = ([name, { values }]: [string, StateTensor]): boolean =>
    rateFactorOf(recipe.optimizer, name) === 0 && !isDeepStrictEqual(values, trained.get(name)?.values);
  return trainer.stem !== undefined && [...pretrained].some(wasTrainedBeforeFreezing)
    ? skip('some layers were trained before they were frozen. To compare, set data.cacheFeatures=false')
    : pretrained;
}

function meanWeights(first: Weights, second: Weights): Weights {
  return new Map(
    [...first].map(([name, { shape, values }]) => [
      name,
      { shape, values: mean(values, second.get(name)?.values ?? values) },
    ]),
  );
}

function meanFeatures(first: Embedded | null, second: Embedded | null): Embedded | null {
  if (first === null || second?.items_N.length !== first.items_N.length) return null;
  return { items_N: first.items_N, embeddings_ND: mean(first.embeddings_ND, second.embeddings_ND) };
}

function mean(first: Float32Array, second: Float32Array): Float32Array {
  return first.map((value, at) => (value + (second[at] as number)) / 2);
}
