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
    // The norm and the activation after a product stay with it.
    const isBoundary =
      live.size === 1 && live.has(lastOutput) && numProducts >= 2 && !/^(BatchNorm|P?Relu)/.test(step.opType);
    if (isBoundary || index === 0) {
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
  let numBefore = 0;
  return blocks.flatMap((block, index) => {
    const firstIndex = numBefore;
    numBefore += block.length;
    // A graph does not name its stages, so each quarter of the blocks counts as one.
    const stage = 1 + Math.floor((4 * index) / blocks.length);
    if (!stages.includes(stage)) return block;
    const computed = block.flatMap(({ outputs }) => outputs);
    const inputs = [...new Set(block.flatMap((step) => step.inputs))].filter(
      (name) => name !== '' && !computed.includes(name),
    );
    // Later blocks may also read what this one computes from weights alone.
    const outputs = [
      block.at(-1)?.outputs[0] ?? '',
      ...computed.filter((name) => plan.types.has(name) && !activations.has(name)),
    ];
    const run: Op['run'] = (values, { mode }) => {
      const blockInputs = new Map(inputs.map((name, at) => [name, values[at] as Value]));
      let results: Value[] = [];
      const kept = recomputed(() => {
        results = runPlan({ ...plan, steps: block }, blockInputs, outputs, mode, firstIndex);
        return tensorOf(results[0] as Value, results[0]?.order);
      });
      return results.with(0, valueOf(kept, results[0]?.order));
    };
    return [{ opType: 'Block', name: `${index}`, inputs, outputs, attributes: {}, op: { run } }];
  });
}
