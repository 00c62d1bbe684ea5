import { isIP } from 'node:net';
import { hostname } from 'node:os';
import { resolve } from 'node:path';
import { EXIT, section, styleFor, UsageError } from '@circlet/common';
import { networkTest } from '@circlet/common/internal';
import { isInstance } from '@circlet/common/internal/realms';
import {
  beGuest,
  check,
  type Examination,
  examineMachine,
  type Finding,
  formatFindings,
  formatGpuTrial,
  gpuFacts,
  type GpuTrial,
  hasError,
  leadExamination,
  MAX_HOSTS,
  runGpuTrial,
} from '@circlet/diagnostics';
import {
  type Comparison,
  describeFailedTrial,
  formatVariants,
  runVariant,
  variantsFinding,
  withSearchForBadGpu,
} from '@circlet/diagnostics/internal';
import { type Gpu, listGpus } from '@circlet/tensorflow/hardware';
import type { Command } from '../command.ts';
import { PLUGIN, PORT_RANGE, SET } from '../shared-flags.ts';
import { checkedRecipe, type RecipeTrial, tryVariants, writeDoctorReport } from '../../operations/try-recipe.ts';
import { listenAddress, wholeNumber } from '../../cluster/settings/parse-values.ts';

/** Flags of `doctor`, as text. */
export interface DoctorFlags {
  readonly bind?: string;
  readonly nodes?: string;
  readonly hosts?: string;
  readonly peer?: string;
  readonly host?: string;
  readonly portRange?: string;
  readonly patience: string;
  readonly runs: string;
  readonly gpus?: boolean;
  readonly json?: boolean;
  readonly recipe?: string;
  readonly data?: string;
  readonly pretrained?: string;
  readonly precision?: string;
  readonly set?: readonly string[];
  readonly plugin?: readonly string[];
  readonly timeout?: string;
}

/** On the newest GPUs, the driver first compiles every kernel. */
const VARIANT_TIMEOUT_SECONDS = 900;

/** These parts start other programs. Tests replace them. */
export interface Probes {
  readonly examineMachine: typeof examineMachine;
  readonly listGpus: typeof listGpus;
  readonly runGpuTrial: typeof runGpuTrial;
  readonly checkedRecipe: typeof checkedRecipe;
  readonly runVariant: typeof runVariant;
}

const PROBES: Probes = { examineMachine, listGpus, runGpuTrial, checkedRecipe, runVariant };

export const command: Command<DoctorFlags> = {
  group: 'Prepare and examine',
  summary: 'Check that this machine and its network can train',
  description:
    'Checks that this machine can train. With --bind and --peer it checks several hosts together, and tries every pair in both directions. With --gpus and --recipe it also checks the GPUs at that recipe’s real sizes, and finds the flags with which it trains fastest.',
  flags: [
    {
      name: 'bind',
      value: 'tcp://HOST:PORT',
      help: 'Check several hosts, whose doctors reach this one at the given address',
    },
    { name: 'nodes', value: 'N', help: 'Number of hosts to check with --bind, this one included; default: 2' },
    { name: 'hosts', value: 'N', help: 'Another name for --nodes' },
    { name: 'peer', value: 'tcp://HOST:PORT', help: 'Join the check that the doctor at this address leads' },
    {
      name: 'host',
      value: 'ADDRESS',
      help: 'With --peer, the address at which others reach this host; default: that of its route to them',
    },
    { ...PORT_RANGE, help: 'With --bind or --peer, the TCP ports on which this host is tested; default: any free one' },
    {
      name: 'gpus',
      help: 'Train a tiny network on all GPUs, compare it with the CPU, and print a block for bug reports',
    },
    { name: 'patience', value: 'SECONDS', help: 'Time to wait for the other hosts', default: '60' },
    {
      name: 'runs',
      value: 'FOLDER',
      help: 'Folder whose disk is checked, and which gets the report of --recipe',
      default: 'runs',
    },
    { name: 'json', help: 'Print every finding with its severity as one JSON object' },
    ...section('Try a recipe (with --gpus)', [
      {
        name: 'recipe',
        value: 'NAME|FILE',
        help: 'Train its first steps with and without XLA, NCCL, bf16 buckets, mixed precision and the timestamped allocator, and compare and time them',
      },
      { name: 'data', value: 'PATH', help: 'Training images, as for launch' },
      { name: 'pretrained', value: 'PATH', help: 'Pretrained weights, as for launch' },
      { name: 'precision', value: 'TYPE', help: 'Precision of the recipe, as for launch' },
      SET,
      PLUGIN,
      { name: 'timeout', value: 'SECONDS', help: `Time for each variant; default: ${VARIANT_TIMEOUT_SECONDS}` },
    ]),
  ],
  examples: [
    'doctor',
    'doctor --gpus',
    'doctor --gpus --recipe=face-r100 --data=PATH',
    '# On the first of two hosts, and then on the other:',
    'doctor --bind=tcp://10.0.0.1:7000 --nodes=2',
    'doctor --peer=tcp://10.0.0.1:7000',
  ],
  run: (flags) => doctor(flags),
};

/** Checks whether this machine, or several, can train. Returns the exit code, which is 1 if something must be fixed. */
export async function doctor(flags: DoctorFlags, probes: Probes = PROBES): Promise<number> {
  const network = parseNetworkFlags(flags);
  const trial = parseRecipeFlags(flags, probes);
  if (flags.bind === undefined && (flags.nodes ?? flags.hosts) !== undefined) {
    process.stderr.write('--nodes has no effect without --bind, which leads a check of several hosts.\n');
  }
  const print = (text: string): void => {
    if (flags.json !== true) process.stdout.write(`${text}\n`);
  };
  print('Examining this machine.');
  const examination = await probes.examineMachine(process.env, resolve(flags.runs));
  const gpuCheck = flags.gpus === true ? await tryGpus(print, /* hasRecipe */ trial !== null, probes) : null;
  let comparison: Comparison | null = null;
  // The variants are tried even if the tiny network fails, because one of them may avoid the cause.
  if (trial !== null && gpuCheck !== null && gpuCheck.gpus.length > 0) {
    comparison = await tryVariants(trial, gpuCheck.gpus, gpuCheck.trial.remedy, print, probes.runVariant);
    if (comparison === null) return EXIT.INTERRUPTED;
  }
  const recipeFindings = comparison === null ? [] : [variantsFinding(comparison)];
  const gpuFindings =
    gpuCheck === null
      ? []
      : [gpuCheck.finding, ...recipeFindings].map((each) => withSearchForBadGpu(each, gpuCheck.gpus));
  const untested = network === null && flags.portRange !== undefined ? [untestedPorts(flags.portRange)] : [];
  const localExamination = { ...examination, findings: [...examination.findings, ...gpuFindings, ...untested] };
  const findings =
    network === null ? localExamination.findings : await checkWithOtherHosts(localExamination, network, print);
  const isFit = !hasError(findings);
  const blocks = [
    ...(gpuCheck === null
      ? []
      : [formatGpuTrial(gpuCheck.trial, gpuCheck.gpus, (await gpuFacts(process.env)).gpus, hasError(recipeFindings))]),
    ...(comparison === null ? [] : [formatVariants(comparison)]),
  ];
  const textFor = (stream: { readonly isTTY?: boolean }, environment: NodeJS.ProcessEnv): string =>
    [formatFindings(findings, styleFor(stream, environment)), ...blocks].join('\n\n');
  print(textFor(process.stdout, process.env));
  const report = trial === null ? undefined : writeDoctorReport(trial, textFor({ isTTY: false }, {}), comparison);
  if (report !== undefined) print(`\nAttach ${report} to a bug report. It names your files, so read it first.`);
  if (flags.json === true) {
    const result = { host: hostname(), isFit, findings, gpuTrial: gpuCheck?.trial, ...comparison, report };
    process.stdout.write(`${JSON.stringify(result)}\n`);
  }
  return isFit ? EXIT.OK : EXIT.FAILURE;
}

function untestedPorts(portRange: string): Finding {
  return check('ports').warning(
    `--port-range was not tested, because only another host can see this one's firewall.${networkTest(hostname(), portRange)}`,
  );
}

/** Returns the training to try, or null without --recipe. @throws UsageError */
function parseRecipeFlags(flags: DoctorFlags, probes: Probes): RecipeTrial | null {
  const { recipe, data, pretrained, precision, set, plugin, timeout } = flags;
  const launchFlags = Object.entries({ recipe, data, pretrained, precision, set, plugin }).flatMap(
    ([name, values = []]) => [values].flat().map((value) => `--${name}=${value}`),
  );
  if (launchFlags.length === 0 && timeout === undefined) return null;
  if (recipe === undefined || flags.gpus !== true) {
    const given = launchFlags[0]?.split('=')[0] ?? '--timeout';
    throw new UsageError(`${given} is for trying a recipe on the GPUs, which needs both --gpus and --recipe.`);
  }
  const timeoutSeconds = wholeNumber('--timeout', timeout ?? VARIANT_TIMEOUT_SECONDS, 1, 86_400);
  return { launchFlags, recipe: probes.checkedRecipe(launchFlags), runs: resolve(flags.runs), timeoutSeconds };
}

interface TriedGpus {
  readonly gpus: readonly Gpu[];
  readonly trial: GpuTrial;
  readonly finding: Finding;
}

/** Trains a tiny network on the visible GPUs and on the CPU, and reports whether the results agree. */
async function tryGpus(print: (text: string) => void, hasRecipe: boolean, probes: Probes): Promise<TriedGpus> {
  // `check` runs nothing. It returns the constructors (`ok`, `error`) of findings with this title.
  const training = check('gpu training');
  const failed = (failure: string): TriedGpus => ({
    gpus: [],
    trial: { passed: false, runtime: null, comparisons: [], failure },
    finding: training.error(failure),
  });
  const selection = await probes.listGpus(process.env).catch((error: Error) => error);
  if (isInstance(selection, Error)) return failed(selection.message);
  const { gpus, problem } = selection;
  if (gpus.length === 0) {
    return failed(
      problem ?? "No NVIDIA GPU is visible. Check 'nvidia-smi -L' and CUDA_VISIBLE_DEVICES, or omit --gpus.",
    );
  }
  const where = gpus.length === 1 ? '1 GPU' : `${gpus.length} GPUs`;
  print(`Training a tiny network on ${where} and on the CPU. The first time, compiling kernels can take minutes.`);
  const trial = await probes.runGpuTrial(gpus, (flags) =>
    print(`Repeating the failed trials ${flags.length === 0 ? 'unchanged' : `with ${flags.join(' ')}`}.`),
  );
  const unchecked = hasRecipe
    ? ''
    : '; real sizes of the batch, the network and the head are still unchecked, so repeat this command with your --recipe and --data';
  const finding = trial.passed
    ? training.ok(
        `a tiny network reaches the same gradients, weights, running statistics and embeddings on ${where} as on the CPU${unchecked}`,
      )
    : training.error(describeFailedTrial(trial, where));
  return { gpus, trial, finding };
}

type Network = { readonly patienceMs: number; readonly portRange: string | undefined } & (
  { readonly bind: string; readonly numHosts: number } | { readonly peer: string; readonly host: string | undefined }
);

/** Returns the settings of a check between hosts, or null to check only this machine. @throws UsageError */
function parseNetworkFlags({ bind, nodes, hosts, peer, host, patience, portRange }: DoctorFlags): Network | null {
  const patienceMs = 1_000 * wholeNumber('--patience', patience, 1, 86_400);
  const numHosts = wholeNumber(hosts === undefined ? '--nodes' : '--hosts', hosts ?? nodes ?? '2', 2, MAX_HOSTS);
  if (bind !== undefined && peer !== undefined) {
    throw new UsageError(
      '--bind and --peer cannot be combined. Pass --bind on the first host and --peer on the others.',
    );
  }
  if (host !== undefined && (peer === undefined || isIP(host) === 0)) {
    throw new UsageError(
      peer === undefined
        ? '--host needs --peer. On the first host, --bind sets the address.'
        : `--host: expected an address of this host, as 10.0.0.2, got '${host}'`,
    );
  }
  if (bind !== undefined) return { bind: listenAddress('--bind', bind), numHosts, patienceMs, portRange };
  if (peer === undefined) return null;
  const port = Number(/^tcp:\/\/.+:(\d+)$/.exec(peer)?.[1]);
  if (port >= 1 && port <= 65_535) return { peer, host, patienceMs, portRange };
  throw new UsageError(
    `--peer: expected the address that the first doctor prints, as tcp://10.0.0.1:7000, got '${peer}'`,
  );
}

/**
 * Runs the network checks with the other hosts, as their leader (`--bind`) or as a guest (`--peer`). A `card` lists a
 * host's versions and devices. Returns this machine's passed checks, and the failed checks of all machines.
 */
async function checkWithOtherHosts(
  { findings, card }: Examination,
  network: Network,
  print: (text: string) => void,
): Promise<Finding[]> {
  const failedChecks = findings.filter(({ severity }) => severity !== 'ok');
  const localCard = { ...card, name: hostname(), findings: failedChecks };
  const verdict =
    'peer' in network
      ? await beGuest({ ...network, card: localCard })
      : await leadExamination({ ...network, card: localCard, say: print });
  return [...findings.filter(({ severity }) => severity === 'ok'), ...verdict];
}
