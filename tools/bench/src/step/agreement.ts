import { nameOf, type StepConfiguration } from './configuration.ts';

/** The results of a step, by which Circlet and PyTorch are compared. */
export interface Outcome {
  readonly loss: number;
  readonly gradientNorm: number;
}

/**
 * The tolerances are wide, because an untrained ResNet50 amplifies rounding. PyTorch's own results change by 0.3% with
 * its thread count.
 */
const TOLERANCE = {
  fp32: { loss: 1e-3, gradientNorm: 0.02 },
  bf16: { loss: 0.05, gradientNorm: 0.2 },
};

/** In an untrained ResNet50, PyTorch's own gradient norm changes by over 20% with the way in which it rounds to bf16. */
const RESNET_BF16_TOLERANCE = { ...TOLERANCE.bf16, gradientNorm: 0.4 };

/** Checks that both sides computed the same first step from the same weights and images, and throws if they did not. */
export function assertAgreement(configuration: StepConfiguration, ours: Outcome, peer: Outcome): void {
  const { network, precision } = configuration;
  const tolerances = network === 'reid50' && precision === 'bf16' ? RESNET_BF16_TOLERANCE : TOLERANCE[precision];
  for (const [name, tolerance] of Object.entries(tolerances)) {
    const [own, theirs] = [ours[name as keyof Outcome], peer[name as keyof Outcome]];
    if (Math.abs(own / theirs - 1) < tolerance) continue;
    throw new Error(
      `${nameOf(configuration)}: the first step's ${name === 'loss' ? 'loss' : 'gradient norm'} is ${own}, the peer's ${theirs}: the figures would mean nothing`,
    );
  }
}
