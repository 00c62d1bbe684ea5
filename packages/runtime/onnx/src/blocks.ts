import { recomputed } from '@circlet/ops';
import { dependentsOf } from './graph.ts';
import type { Op } from './op.ts';
import type { Plan, Step } from './plan.ts';
import { runPlan } from './run-graph.ts';
import { tensorOf, type Value, valueOf } from './value.ts';

const PRODUCTS = ['Conv', 'ConvTranspose', 'Gemm', 'Linear', 'MatMul'];

/**
 * Divides a plan (a graph's nodes, or steps, in the order in which they run) into blocks, such as the residual blocks
 * of a ResNet. A block has at least two convolutions or matrix products, and ends where only one activation is live.
 */
export function blocksOf({ steps }: Plan, input: string): Step[][] {
  const activations = dependentsOf(steps, [input]);
  const lastRead = new Map(steps.flatMap(({ inputs }, index) => inputs.map((name) => [name, index] as const)));
  // An activation is live from the step that computes it until the last step that reads it.
  const live = new Set([input]);
  const blocks: Step[][] = [];
  let numProducts = 0;
  let lastOutput = input;
  steps.forEach((step, index) => {
    const isOnlyLastOutputLive = live.size === 1 && live.has(lastOutput);
    const staysWithProduct = /^(BatchNorm|P?Relu)/.test(step.opType);
    if (index === 0 || (isOnlyLastOutputLive && numProducts >= 2 && !staysWithProduct)) {
      blocks.push([]);
      numProducts = 0;
    }
    blocks.at(-1)?.push(step);
    numProducts += Number(PRODUCTS.includes(step.opType));
    for (const name of step.inputs) if (lastRead.get(name) === index) live.delete(name);
    for (const name of step.outputs) if (activations.has(name) && lastRead.has(name)) live.add(name);
    lastOutput = step.outputs[0] ?? '';
  });
  return blocks;
}

/** Returns a plan's steps, in which each block of the given stages, 1 to 4, is one step with activation checkpointing. */
export function checkpointedSteps(plan: Plan, input: string, stages: readonly number[]): readonly Step[] {
  if (stages.length === 0) return plan.steps;
  const blocks = blocksOf(plan, input);
  const activations = dependentsOf(plan.steps, [input]);
  let numEarlierSteps = 0;
  return blocks.flatMap((block, index) => {
    const firstIndex = numEarlierSteps;
    numEarlierSteps += block.length;
    // A graph does not name its stages, so each quarter of the blocks counts as one.
    const stage = 1 + Math.floor((4 * index) / blocks.length);
    if (!stages.includes(stage)) return block;
    const { inputs, outputs } = boundaryOf(block, plan, activations);
    const op = checkpointedOp({ ...plan, steps: block }, inputs, outputs, firstIndex);
    return [{ opType: 'Block', name: `${index}`, inputs, outputs, attributes: {}, op }];
  });
}

/** Names a block's inputs, and what later blocks may read: its last activation, then what it computes from weights. */
function boundaryOf(block: Step[], plan: Plan, activations: Set<string>): Pick<Step, 'inputs' | 'outputs'> {
  const read = new Set(block.flatMap((step) => step.inputs));
  const written = block.flatMap((step) => step.outputs);
  // An omitted optional input has the name '', and an optional output that is never computed has no type.
  const inputs = [...read].filter((name) => name !== '' && !written.includes(name));
  const fromWeightsAlone = written.filter((name) => plan.types.has(name) && !activations.has(name));
  const lastActivation = block.at(-1)?.outputs[0] ?? '';
  return { inputs, outputs: [lastActivation, ...fromWeightsAlone] };
}

/**
 * Returns an op that runs a block inside `recomputed`, which is like `torch.utils.checkpoint`.
 *
 * @param firstIndex - The index of the block's first step in the whole plan. A step's index seeds its dropout.
 */
function checkpointedOp(block: Plan, inputs: readonly string[], outputs: readonly string[], firstIndex: number): Op {
  return {
    run(values, { mode }) {
      const blockInputs = new Map(inputs.map((name, at) => [name, values[at] as Value]));
      // `recomputed` returns one plain tensor, so the activation is unwrapped and rewrapped in the same axis order.
      let results: Value[] = [];
      const activation = recomputed(() => {
        results = runPlan(block, blockInputs, outputs, mode, firstIndex);
        return tensorOf(results[0] as Value, results[0]?.order);
      });
      return results.with(0, valueOf(activation, results[0]?.order));
    },
  };
}
