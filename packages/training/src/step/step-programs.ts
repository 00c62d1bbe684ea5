import type { Engine, Program } from '@circlet/tensorflow';
import { planOfGraph, syncsBatchNorm, type TrainingPlan } from '../plan/training-plan.ts';
import type { TrainingVariables } from '../state/variables.ts';
import { compileBatchLoss, compileTrainingEmbedding } from './gradient-cache.ts';
import { compileGradients, type MicroBatchPosition } from './gradient-programs.ts';
import type { ProgramStore } from './program-store.ts';

/** A program that a step needs, which may not be compiled yet. Equal keys mean equal programs. */
export interface NeededProgram {
  readonly key: string;
  readonly compile: () => Program;
}

/** Gradient caching adds a graph that embeds each micro-batch, and one that computes the loss of the global batch. */
export interface CachePrograms {
  readonly embedding: readonly NeededProgram[];
  readonly batchLoss: NeededProgram;
}

/** The graphs that one rank executes in a step. `gradients` has one for each micro-batch. */
export interface StepPrograms {
  readonly gradients: readonly NeededProgram[];
  readonly cache: CachePrograms | null;
}

/**
 * Lists the graphs that a rank needs for a step. Graphs are cached, so that few are compiled again when workers join
 * or leave. A graph's cache key therefore has everything that shapes the graph and can change during training.
 */
export function stepPrograms(
  engine: Engine,
  plan: TrainingPlan,
  variables: Pick<TrainingVariables, 'parameters' | 'buffers' | 'memory'>,
): StepPrograms {
  const { memory, buffers } = variables;
  const { size: numFrozenBuffers } = plan.model.frozenBuffers;
  const parameters = numFrozenBuffers === 0 ? variables.parameters : { ...variables.parameters, ...buffers };
  // A loss gets the global batch by an all-gather in the gradient graph (`direct`), or by gradient caching (`cached`).
  const { gathering, accumulationSteps, recipe, hasCollectives, anchors: pairLossShard } = plan;
  // The graph that computes that loss also reads the cross-batch memory.
  const gradientsAt = (graph: TrainingPlan, position: MicroBatchPosition): NeededProgram => ({
    key: gradientsKey(graph, position),
    compile: () =>
      compileGradients(engine, graph, gathering === 'direct' ? { ...parameters, ...memory } : parameters, position),
  });
  const graphs = Array.from({ length: accumulationSteps }, (_, index) => planOfGraph(plan, index));
  // In deterministic mode the gradients are accumulated outside the graphs, so each graph is both first and last.
  const gradients = graphs.map((graph, index) =>
    gradientsAt(
      graph,
      recipe.deterministic
        ? { first: true, last: true }
        : { first: index === 0, last: index === accumulationSteps - 1 },
    ),
  );
  if (gathering !== 'cached') return { gradients, cache: null };
  const cache = {
    embedding: graphs.map((graph) => ({
      key: JSON.stringify([
        'embedding',
        syncsBatchNorm(graph) && graph.ranks.length,
        numFrozenBuffers,
        ...batchLayout(graph),
      ]),
      compile: () => compileTrainingEmbedding(engine, graph, parameters),
    })),
    batchLoss: {
      key: JSON.stringify(['batch loss', hasCollectives, pairLossShard, ...batchLayout(plan)]),
      compile: () => compileBatchLoss(engine, plan, variables.parameters, memory),
    },
  };
  return { gradients, cache };
}

function gradientsKey(plan: TrainingPlan, position: MicroBatchPosition): string {
  const allReduces = plan.hasCollectives && position.last;
  const compresses = plan.compression !== null && position.last;
  const numSyncBatchNormRanks = plan.recipe.model.batchNorm === 'synchronised' ? plan.rowCounts.length : 0;
  const spansBatch = numSyncBatchNormRanks > 0 && !plan.accumulates;
  const numTrainable = plan.model.parameters.filter(({ trainable }) => trainable).length;
  return JSON.stringify([
    position,
    allReduces,
    compresses,
    numSyncBatchNormRanks,
    spansBatch,
    numTrainable,
    plan.model.frozenBuffers.size,
    ...batchLayout(plan),
  ]);
}

/** Returns the part of every key that says how the batch is divided among graphs and ranks, and what connects the ranks. */
function batchLayout(plan: TrainingPlan): unknown[] {
  const { gathering, rank, samplesInGraph, microBatchSize, depthsDiffer, rowCounts: samplesByRank } = plan;
  const dependsOnRank = gathering === 'direct' || plan.head?.sharded === true;
  const place = dependsOnRank ? [rank, ...samplesByRank] : [];
  return [gathering, samplesInGraph, microBatchSize, depthsDiffer, place, plan.portsOnDevice];
}

/** Compiles the first of these graphs that the store lacks, and returns whether there was one. */
export function compileNext(store: ProgramStore, needed: readonly StepPrograms[]): boolean {
  const all = needed.flatMap(({ gradients, cache }) =>
    cache === null ? gradients : [...gradients, ...cache.embedding, cache.batchLoss],
  );
  const missing = all.find(({ key }) => !store.has(key));
  if (missing === undefined) return false;
  store.take(missing.key, missing.compile).prepare(/* deviceInputs */ ['images']);
  return true;
}
