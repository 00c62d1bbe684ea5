import type { Engine, Program } from '@circlet/tensorflow';
import type { TrainingPlan } from '../plan/training-plan.ts';
import type { TrainingVariables } from '../state/variables.ts';
import { compileBatchLoss, compileTrainingEmbedding } from './gradient-cache.ts';
import { compileGradients, type MicroBatchPosition } from './gradient-programs.ts';
import type { ProgramStore } from './program-store.ts';

/** A program (a traced graph) that a step needs, which may not be compiled yet. Equal keys mean equal programs. */
export interface NeededProgram {
  readonly key: string;
  readonly compile: () => Program;
}

/** Gradient caching adds two graphs: one embeds a micro-batch, and one computes the loss of the global batch. */
export interface CachePrograms {
  readonly embedding: NeededProgram;
  readonly batchLoss: NeededProgram;
}

/** The graphs that one rank executes in a step. `runs` has a gradient graph for each micro-batch. */
export interface StepPrograms {
  readonly runs: readonly NeededProgram[];
  readonly cache: CachePrograms | null;
}

/**
 * Lists the graphs that a rank needs for a step. Their cache keys contain all that changes when workers join or leave:
 * the number of micro-batches, whether there are peers and, with an all-gather, the rank and every rank's `rowCounts`.
 */
export function stepPrograms(
  engine: Engine,
  plan: TrainingPlan,
  { parameters, memory }: Pick<TrainingVariables, 'parameters' | 'memory'>,
): StepPrograms {
  // `gathering` is `direct` if the graph all-gathers the embeddings, and `cached` with gradient caching. `ports` is
  // whether it has collectives. It runs `numRuns` times a step, on `runSize` samples (`batchesInRun` micro-batches).
  const { gathering, runSize, batchesInRun, ports, numRuns, rank, rowCounts, recipe } = plan;
  const isSynchronised = recipe.model.batchNorm === 'synchronised';
  const common = [gathering, runSize, batchesInRun, isRankDependent(plan) ? [rank, ...rowCounts] : []];
  const gradients = (position: MicroBatchPosition): NeededProgram => ({
    key: JSON.stringify([
      position,
      ports && position.last,
      plan.compression !== null && position.last,
      isSynchronised ? rowCounts.length : 0,
      plan.model.parameters.filter(({ trainable }) => trainable).length,
      ...common,
    ]),
    compile: () =>
      compileGradients(engine, plan, gathering === 'direct' ? { ...parameters, ...memory } : parameters, position),
  });
  // In deterministic mode the gradients are accumulated outside the graphs, so each graph is both first and last.
  const runs = Array.from({ length: numRuns }, (_, index) =>
    gradients(recipe.deterministic ? { first: true, last: true } : { first: index === 0, last: index === numRuns - 1 }),
  );
  if (gathering !== 'cached') return { runs, cache: null };
  const cache = {
    embedding: {
      key: JSON.stringify(['embedding', ...common]),
      compile: () => compileTrainingEmbedding(engine, plan, parameters),
    },
    batchLoss: {
      key: JSON.stringify(['batch loss', ports, plan.anchors, ...common]),
      compile: () => compileBatchLoss(engine, plan, parameters, memory),
    },
  };
  return { runs, cache };
}

/** Returns whether two ranks with the same number of micro-batches need different graphs. */
function isRankDependent({ gathering, head }: TrainingPlan): boolean {
  return gathering === 'direct' || head?.sharded === true;
}

/** Compiles the first of these graphs that the store lacks, and returns whether there was one. */
export function compileNext(store: ProgramStore, needed: readonly StepPrograms[]): boolean {
  const all = needed.flatMap(({ runs, cache }) =>
    cache === null ? runs : [...runs, cache.embedding, cache.batchLoss],
  );
  const missing = all.find(({ key }) => !store.has(key));
  if (missing === undefined) return false;
  store.take(missing.key, missing.compile).prepare();
  return true;
}
