// `circlet train` fits a run into a time budget, so it must know what one image costs. A short benchmark (the trial)
// has timed the network in two parts: the frozen lower layers (`stem`), and the upper layers, which are trained.
import type { ModelRecipe } from '@circlet/recipe';
import { relativeCost } from './choose-resolution.ts';
import type { Mode, Situation } from './situation.ts';

/** What happens to the lower layers. For a linear probe they are the whole backbone. */
export type LowerLayers = 'trained' | 'frozen' | 'cached';

/** A step costs about this many times as much when the lower layers are trained too. */
const UNFROZEN_COST = 2;
/** The upper layers take at least this fraction of the whole network's forward pass. */
const UPPER_FRACTION = 0.3;
/** A forward and backward pass together cost about this many forward passes. */
const PASSES_PER_GRADIENT = 3;

/** The seconds that one image takes in each part of a run. */
export interface ImageCosts {
  /** The image runs once through the layers whose output is cached. */
  readonly once: number;
  /** Each embedding of it takes a forward pass through the uncached layers. */
  readonly pass: number;
  /** Each training step on it takes a forward and a backward pass. */
  readonly training: number;
  /** A held-out image is embedded with the pretrained weights and with the trained ones. */
  readonly heldOut: number;
  /** The pretrained model embeds it at its own input size. */
  readonly ownInput: number;
  /** The teacher embeds it once. */
  readonly teacher: number;
}

/** Scales the trial's times to an input size and to the run's number of devices. */
export function imageCosts(
  { pretrained: { model }, speed, teacher: teacherTiming, numGpus, numDevices = Math.max(1, numGpus) }: Situation,
  { mode, numWorkers }: { readonly mode: Mode; readonly numWorkers: number },
  inputShape: ModelRecipe['inputShape'],
  lower: LowerLayers,
): ImageCosts {
  const devices = Math.min(numDevices, numWorkers);
  const scaled = (seconds: number, shape = inputShape): number =>
    (seconds * relativeCost(model, shape, speed.inputShape)) / devices;
  const decode = speed.decodeSeconds / devices;
  const fullPass = decode + scaled(speed.embedSeconds);
  const ownInput = decode + scaled(speed.embedSeconds, model.inputShape);
  const teacher = (teacherTiming?.seconds ?? 0) / devices;

  // A linear probe trains on cached embeddings, which costs next to nothing.
  if (mode === 'probe') return { once: fullPass, pass: 0, training: 0, heldOut: fullPass, ownInput, teacher };

  const lowerPass = scaled(speed.stem?.seconds ?? 0);
  const upperGradient = scaled(speed.gradientSeconds);
  if (lower === 'cached') {
    const upperPass = Math.max(scaled(UPPER_FRACTION * speed.embedSeconds), upperGradient / PASSES_PER_GRADIENT);
    // Evaluation runs in fp32, so it can reuse the lower layers' output only if that is fp32 too.
    const isCacheFp32 = speed.stem?.isExact === true;
    const heldOut = fullPass + (isCacheFp32 ? upperPass : fullPass);
    return { once: decode + lowerPass, pass: upperPass, training: upperGradient, heldOut, ownInput, teacher };
  }

  // In the mode `quick`, the trial froze the lower layers, so its times lack their backward pass.
  const slowdown = mode === 'quick' && lower === 'trained' ? UNFROZEN_COST : 1;
  const training = decode + slowdown * (lowerPass + upperGradient);
  return { once: 0, pass: fullPass, training, heldOut: 2 * fullPass, ownInput, teacher };
}
