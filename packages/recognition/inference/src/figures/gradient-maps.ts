import { WorkerUsageError } from '@circlet/common';
import { writeOutput } from '@circlet/common/internal';
import { amSoftmaxLoss, classCircleLoss, type ClassLevelLoss, tripletLoss } from '@circlet/loss';
import { type Engine, locateTensorflow, startTensorflow, tensorflowEngine } from '@circlet/tensorflow';
import { classGradients, pairGradients, type State, type ToyGradients } from './toy-gradients.ts';

/** The data of the Circle loss paper's gradient figure (Sun et al., CVPR 2020, Fig. 2). */
export interface GradientMaps {
  readonly format: 1;
  /** The grid values of the positive (s_p) and negative (s_n) cosine: the centers of equal intervals from 0 to 1. */
  readonly cosines: readonly number[];
  /** A state is a point (s_n, s_p) of the plot. The gradients at these named ones are listed in `atStates`. */
  readonly states: readonly (State & { readonly name: string })[];
  readonly losses: readonly GradientMap[];
}

export interface GradientMap {
  readonly name: string;
  /** The gradients on the grid, with a row for each s_p and a column for each s_n, both ascending. */
  readonly map: ToyGradients;
  readonly atStates: ToyGradients;
}

export interface GradientMapOptions {
  /** The file to be written. */
  readonly out: string;
  readonly threads?: number | undefined;
  readonly print: (line: string) => void;
}

/** This many points on each axis resolve the steep edges of the softmax gradients. */
const GRID_SIZE = 40;
/** The paper does not state the logit scale γ of its figure. A larger one would turn every slope into a step. */
const GAMMA = 32;

/**
 * Point A (good s_p, bad s_n) is from the paper's Fig. 2, whose point B has no coordinates. T and T′ are from Fig. 1,
 * and have the same s_p − s_n.
 */
const NAMED_POINTS: GradientMaps['states'] = [
  { name: 'A', negative: 0.8, positive: 0.8 },
  { name: 'T', negative: 0.2, positive: 0.5 },
  { name: 'T′', negative: 0.4, positive: 0.7 },
];

type Gradients = (engine: Engine, states: readonly State[]) => Promise<ToyGradients>;

/** The margins m are those of Circlet's recipes. Circle loss has several, as in the paper. */
const LOSSES: Readonly<Record<string, Gradients>> = {
  'Triplet, m 0.3': (engine, states) => pairGradients(engine, tripletLoss({ margin: 0.3 }), states),
  [`AM-Softmax, γ ${GAMMA}, m 0.35`]: classLevel(amSoftmaxLoss({ gamma: GAMMA, margin: 0.35 })),
  [`Circle, γ ${GAMMA}, m 0.25`]: classLevel(classCircleLoss({ gamma: GAMMA, margin: 0.25 })),
  [`Circle, γ ${GAMMA}, m 0.4`]: classLevel(classCircleLoss({ gamma: GAMMA, margin: 0.4 })),
};

function classLevel(loss: ClassLevelLoss): Gradients {
  return (engine, states) => classGradients(engine, loss, states);
}

/** Writes the gradients of the training losses over the plane of similarities to a file. @throws WorkerUsageError */
export async function gradientMaps({ out, threads, print }: GradientMapOptions): Promise<void> {
  const begun = performance.now();
  const { directory } = locateTensorflow();
  const runtime = startTensorflow({ directory, threads });
  await using engine = tensorflowEngine(runtime);
  const maps = await computeGradientMaps(engine, GRID_SIZE);
  await writeOutput(out, `${JSON.stringify(maps)}\n`, WorkerUsageError);
  const seconds = ((performance.now() - begun) / 1000).toFixed(1);
  print(`gradients of ${maps.losses.length} losses at ${GRID_SIZE ** 2} states each, ${seconds} s`);
}

/** Computes the gradients on a grid with `gridSize` points on each axis. */
export async function computeGradientMaps(engine: Engine, gridSize: number): Promise<GradientMaps> {
  const cosines = Array.from({ length: gridSize }, (_, index) => (index + 0.5) / gridSize);
  const grid = cosines.flatMap((positive) => cosines.map((negative): State => ({ positive, negative })));
  const losses: GradientMap[] = [];
  for (const [name, gradients] of Object.entries(LOSSES)) {
    losses.push({ name, map: await gradients(engine, grid), atStates: await gradients(engine, NAMED_POINTS) });
  }
  return { format: 1, cosines, states: NAMED_POINTS, losses };
}
