import { commandLine, type Style, styleFor } from '@circlet/common';
import { chooseGpus, type DeviceChoice, type GpuSelection } from '@circlet/tensorflow/hardware';
import type { Command } from '../command.ts';
import { defaultRecipe } from '../../cluster/settings/built-in-recipe.ts';
import { autoPrecision, numWorkersOf, threadsOf } from '../../cluster/settings/defaults.ts';
import { overriddenRecipe, readRecipe } from '../../cluster/settings/effective-recipe.ts';
import { whyLoneGpu } from '../../cluster/settings/lone-gpu.ts';
import type { RecipeFlags } from '../../cluster/settings/recipe-overrides.ts';
import { deviceChoice } from '../../cluster/settings/parse-values.ts';
import { type Derivation, explainEnvironment, type Explanation } from '../../cluster/launchers/explain.ts';
import type { LauncherHint } from '../../cluster/launchers/launchers.ts';
import type { TaskFlags } from '../../cluster/launchers/task.ts';
import { resumePoint } from '../../cluster/settings/resume-point.ts';
import { command as launchCommand } from './launch.ts';

/** Flags of `explain-env`: those of `launch` that change what is explained. */
export interface ExplainEnvFlags extends Pick<RecipeFlags, 'precision' | 'threads' | 'set'>, TaskFlags {
  readonly recipe?: string;
  readonly workers?: number;
  readonly device?: string;
  readonly resume?: string;
  readonly runs: string;
  readonly json?: boolean;
}

const NODE_FLAGS = ['standalone', 'nodes', 'node-rank', 'rendezvous', 'port-range'];

export const command: Command<ExplainEnvFlags> = {
  group: 'Prepare and examine',
  summary: 'Show where rank, world size and devices come from',
  description:
    'Shows where the rank, world size, addresses and devices of a run started here would come from, and which variables of torchrun, Slurm, MPI or Kubernetes are set.',
  flags: [
    ...launchCommand.flags.filter(({ name }) =>
      ['recipe', 'workers', 'threads', 'device', 'precision', 'set', 'resume', 'runs', ...NODE_FLAGS].includes(name),
    ),
    { name: 'json', help: 'Print the explanation as one JSON object' },
  ],
  examples: ['explain-env'],
  run: explainEnv,
};

/** Prints the workers, GPUs, threads and precision that a launch would use here, each with its reason. */
export async function explainEnv(flags: ExplainEnvFlags): Promise<number> {
  const resume = flags.resume === undefined ? null : resumePoint(flags.resume, flags.runs);
  const device = deviceChoice(flags.device);
  const selection = await chooseGpus(device, process.env);
  const { gpus } = selection;
  const usualWorkers = numWorkersOf(flags.workers, resume, gpus);
  const { value: autoDtype, because: whyAuto } = autoPrecision(resume, gpus.slice(0, usualWorkers.value));
  // Both the recipe file and the flags may say `precision: auto`.
  const recipe = overriddenRecipe(
    readRecipe(flags.recipe ?? resume?.recipe ?? defaultRecipe(flags), autoDtype),
    flags,
    autoDtype,
  );
  const because = resume === null ? whyLoneGpu(recipe, gpus, flags) : null;
  const workers = because === null ? usualWorkers : { value: 1, because };
  const explanation = explainEnvironment(
    process.env,
    {
      workers,
      gpus: { value: gpus.map(({ id }) => id), because: whyTheseGpus(device, selection) },
      threads: threadsOf(recipe.threads, flags.threads, workers.value),
      precision: {
        value: recipe.precision,
        because: `recipe ${recipe.name} and the flags set it; auto is ${autoDtype} here, because ${whyAuto}`,
      },
    },
    flags,
  );
  process.stdout.write(
    flags.json === true
      ? `${JSON.stringify(explanation)}\n`
      : `${formatExplanation(explanation, styleFor(process.stdout, process.env))}\n`,
  );
  return 0;
}

function whyTheseGpus(device: DeviceChoice, { numInstalled, problem }: GpuSelection): string {
  if (device === 'cpu') return '--device sets it';
  const visible = process.env['CUDA_VISIBLE_DEVICES'];
  if (numInstalled === 0) {
    return visible === undefined ? 'nvidia-smi shows no GPU' : `CUDA_VISIBLE_DEVICES=${visible} leaves no GPU`;
  }
  if (visible === undefined) return 'nvidia-smi shows them, and CUDA_VISIBLE_DEVICES is not set';
  return problem ?? `CUDA_VISIBLE_DEVICES=${visible} selects these out of ${numInstalled}`;
}

/** Formats what a launch would have, then the variables behind it. */
export function formatExplanation({ derived, hints, used, warnings }: Explanation, style: Style): string {
  return [
    style.bold(`A run started here with ${commandLine('launch')} would use`),
    ...alignedLines(derived),
    '',
    ...(used.length === 0 ? [] : [style.bold('Environment variables in use'), ...alignedLines(used), '']),
    ...(hints.length === 0
      ? ["No scheduler's variables are set."]
      : [style.bold('Schedulers whose variables are set, the innermost first'), ...hints.flatMap(hintLines)]),
    ...warnings.map((text) => `${style.warning('warning:')} ${text}`),
  ].join('\n');
}

function alignedLines(derivations: readonly Derivation[]): string[] {
  const width = Math.max(...derivations.map(({ what }) => what.length)) + 2;
  return derivations.map(({ what, value, because }) => `  ${what.padEnd(width)}${value}: ${because}`);
}

function hintLines({ launcher, variables, rank, worldSize, localRank, meetingPoint }: LauncherHint): string[] {
  const of = worldSize === null ? '' : ` of ${worldSize}`;
  const facts = [
    ...(rank === null && worldSize !== null ? [`${worldSize} processes`] : []),
    ...(rank === null ? [] : [`rank ${rank}${of}`]),
    ...(localRank === null ? [] : [`local rank ${localRank}`]),
    ...(meetingPoint === null ? [] : [`rendezvous at ${meetingPoint}`]),
  ];
  return [`  ${launcher}: ${facts.length === 0 ? 'no rank' : facts.join(', ')}`, `    from ${variables.join(', ')}`];
}
