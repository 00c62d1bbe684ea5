import { readable } from '@circlet/protocol';
import { listErrors } from '../compare-steps.ts';
import { check, type Finding } from '../finding.ts';
import type { Comparison, StepDivision, Variant } from './compare-variants.ts';

export function variantName(flags: readonly string[]): string {
  return flags.length === 0 ? 'no further flags' : flags.join(' ');
}

/** Says which flags to train with. It is an error if the recipe does not work as it is. */
export function variantsFinding(comparison: Comparison): Finding {
  const { variants, fastest, fastestUnconfirmed, numAgreeing, lacksFp32Reference } = comparison;
  const recipe = check('gpu recipe');
  const problem = readable(variants[0]?.problem ?? '', 500);
  if (fastestUnconfirmed !== null)
    return recipe.error(
      `no variant of the recipe could be confirmed, because all may share the fault of the tiny networks; of those that agree with the reference, the fastest has ${variantName(fastestUnconfirmed.flags)}`,
    );
  if (fastest === null && variants.some(({ isUnverified }) => isUnverified))
    return recipe.error(`no variant of the recipe could be confirmed; without further flags, ${problem}`);
  if (fastest === null) return recipe.error(`no variant of the recipe works; without further flags, ${problem}`);
  const isAlone = fastest.difference === null && numAgreeing === 1;
  const flags = `${fastest.flags.length === 0 ? '' : 'the flags '}${variantName(fastest.flags)}`;
  const choice = isAlone
    ? `the most cautious variant that trains has ${flags}, but no other variant confirms its results; ${timingOf(fastest)}`
    : `the fastest variant that works has ${flags}; ${timingOf(fastest)}`;
  const advice = lacksFp32Reference
    ? `no variant has trained in fp32, so mixed precision itself is unchecked at these shapes; ${choice}`
    : choice;
  if (variants[0]?.isUnverified === true)
    return recipe.warning(`the recipe trains as it is, but ${problem}; ${advice}`);
  if (problem !== '') return recipe.error(`the recipe does not work as it is (${problem}); ${advice}`);
  return isAlone || lacksFp32Reference ? recipe.warning(advice) : recipe.ok(advice);
}

/** Lists each variant with its timing, its difference from the reference, and its problem. */
export function formatVariants({ variants, reference, fastest }: Comparison): string {
  const lines = variants.flatMap((variant) => {
    const { flags, problem, difference, startSeconds, division, parts, isUnverified } = variant;
    const details = [
      ...(problem === null ? [] : problem.split('\n')),
      ...(division === null ? [] : [timingOf(variant)]),
      ...(startSeconds === null ? [] : [`the first step ended after ${startSeconds.toFixed(0)} s`]),
      ...(flags === reference
        ? [`it is the reference for the others${division === null ? ', with smaller micro-batches' : ''}`]
        : []),
      ...(difference === null
        ? []
        : [
            `the loss differs by ${percent(difference.loss)}, and the gradient norm by ${percent(difference.gradientNorm)}`,
          ]),
      ...(parts.length === 0 ? [] : [listErrors(parts)]),
    ];
    const failure = isUnverified ? 'UNSURE' : 'FAILED';
    const title = `${problem === null ? 'ok    ' : failure} ${variantName(flags)}${variant === fastest ? ' (fastest)' : ''}`;
    return [title, ...details.map((line) => `       ${readable(line, 1_500)}`)];
  });
  return ['```text', ...lines, '```'].join('\n');
}

function timingOf({ division, steps }: Variant): string {
  const { step, host, device, allReduce, input } = division as StepDivision;
  const ms = (seconds: number): string => (1_000 * seconds).toFixed(1);
  const computing =
    host === null || device === null
      ? `host and device ${ms(step - allReduce - input)}`
      : `host ${ms(host)}, device ${ms(device)}`;
  const speed = ((steps[0]?.images ?? 0) / step).toFixed(0);
  return `a step takes ${ms(step)} ms (${computing}, all-reduce ${ms(allReduce)}, input ${ms(input)}), or ${speed} images/s`;
}

function percent(fraction: number): string {
  return `${(100 * fraction).toFixed(2)}%`;
}
