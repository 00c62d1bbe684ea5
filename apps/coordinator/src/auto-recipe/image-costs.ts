import type { ModelRecipe } from '@circlet/recipe';
import { relativeCost } from './choose-resolution.ts';
import type { Mode, Situation } from './situation.ts';

/** What happens to the lower layers. For a linear probe they are the whole backbone. */
export type LowerLayers = 'trained' | 'frozen' | 'cached';

/** A step costs about this many times as much when the lower layers are trained too. */
const UNFROZEN_COST = 2;
/** The layers above the frozen ones take at least this fraction of a forward pass, and a third of their training step. */
const UPPER_FRACTION = 0.3;

/** The seconds that one image takes in each part of a run. */
export interface ImageCosts {
  /** The cached layers run once. */
  readonly once: number;
  /** The other layers run for each set of weights that embeds the image. */
  readonly pass: number;
  readonly training: number;
  /** A held-out image is embedded with the pretrained weights and with the trained ones. */
  readonly heldOut: number;
  /** The pretrained model embeds it at its own input size. */
  readonly ownInput: number;
  /** The teacher embeds it once. */
  readonly teacher: number;
}

/**
 * Scales the times of the trial, a short benchmark on this machine, to an input size and to the run's devices. The
 * `stem` is the frozen lower layers.
 */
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
  if (mode === 'probe') return { once: fullPass, pass: 0, training: 0, heldOut: fullPass, ownInput, teacher };
  const [stem, gradient] = [scaled(speed.stem?.seconds ?? 0), scaled(speed.gradientSeconds)];
  if (lower === 'cached') {
    const pass = Math.max(scaled(UPPER_FRACTION * speed.embedSeconds), gradient / 3);
    const heldOut = fullPass + (speed.stem?.isExact === true ? pass : fullPass);
    return { once: decode + stem, pass, training: gradient, heldOut, ownInput, teacher };
  }
  // The trial of a quick run has frozen the lower layers.
  const factor = mode === 'quick' && lower === 'trained' ? UNFROZEN_COST : 1;
  return {
    once: 0,
    pass: fullPass,
    training: decode + factor * (stem + gradient),
    heldOut: 2 * fullPass,
    ownInput,
    teacher,
  };
}
