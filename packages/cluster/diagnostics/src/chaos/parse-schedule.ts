import { UsageError } from '@circlet/common';
import { MAX_FAULT_SECONDS, MAX_RANDOM_FAULTS } from './limits.ts';
import type { Entry, Fault, FaultKind, Schedule, Victim } from './schedule.ts';

/** The size of the run, against which a schedule's workers and steps are checked. */
export interface ScheduleLimits {
  readonly workers: number;
  readonly steps: number;
}

const WHEN = {
  at: /^at step (\d+) (.*)$/,
  every: /^every (\d+) steps(?: from (\d+))? (.*)$/,
  random: /^(\d+) random faults?(?: from step (\d+))?(?: to (\d+))?(?:: (.*))?$/,
};

/** The syntax of each fault. `W` is a worker, `T` a number of seconds and `P` a percentage. */
const FAULTS: readonly { readonly form: string; readonly make: (args: FaultArguments) => Fault }[] = [
  { form: 'kill W', make: ({ victim }) => ({ kind: 'kill', victim }) },
  { form: 'stop W for T s', make: ({ victim, forMs }) => ({ kind: 'stop', victim, forMs }) },
  { form: 'stop W', make: ({ victim }) => ({ kind: 'stop', victim, forMs: null }) },
  { form: 'continue W', make: ({ victim }) => ({ kind: 'continue', victim }) },
  { form: 'slow W to P % for T s', make: ({ victim, share, forMs }) => ({ kind: 'slow', victim, share, forMs }) },
  { form: 'corrupt a frame of W', make: ({ victim }) => ({ kind: 'corrupt', victim }) },
  { form: 'drop a link of W', make: ({ victim }) => ({ kind: 'drop', victim }) },
  { form: 'kill the coordinator', make: () => ({ kind: 'coordinator' }) },
  { form: 'fill the disk for T s', make: ({ forMs }) => ({ kind: 'fill', forMs }) },
];

interface FaultArguments {
  /** The index of the worker to hit, or `any`. */
  readonly victim: Victim;
  /** A slowed worker runs for this fraction of the time. */
  readonly share: number;
  readonly forMs: number;
}

/** The kinds of random faults. `continue` is missing, because it does nothing alone. */
export const RANDOM_KINDS: readonly FaultKind[] = ['kill', 'stop', 'slow', 'corrupt', 'drop', 'coordinator', 'fill'];

const PATTERNS: Readonly<Record<string, string>> = { W: '(?<victim>\\S+)', T: '(?<time>\\S+)', P: '(?<share>\\S+)' };

/**
 * Parses a fault schedule, which has one entry on each line. Empty lines and comments after `#` are ignored.
 *
 *     at step 40 kill 2
 *     every 500 steps from 250 stop 1 for 3 s
 *     100 random faults from step 20 to 900: kill, stop, slow, corrupt, drop
 *
 * @throws UsageError that names the line.
 */
export function parseSchedule(text: string, name: string, limits: ScheduleLimits): Schedule {
  const lines = text.split('\n').map((line, index) => ({ line: index + 1, words: normalizeLine(line) }));
  const entries = lines
    .filter(({ words }) => words !== '')
    .map(({ line, words }) => {
      const refuse = (problem: string): never => {
        throw new UsageError(`--schedule: ${name}, line ${line}: ${problem}`);
      };
      return parseEntry(line, words, limits, refuse);
    });
  if (entries.length === 0) {
    throw new UsageError(`--schedule: expected a line such as 'at step 40 kill 2', found none in ${name}`);
  }
  return entries;
}

type Refuse = (problem: string) => never;

function normalizeLine(line: string): string {
  return line.replace(/#.*/, '').trim().split(/\s+/).join(' ');
}

/** Parses one line of a fault schedule: a fault at one step, a repeated fault, or a number of random faults. */
function parseEntry(line: number, words: string, limits: ScheduleLimits, refuse: Refuse): Entry {
  const at = WHEN.at.exec(words);
  if (at !== null) {
    const [, stepText, faultText = ''] = at;
    const step = parseStep(stepText, limits, refuse);
    return { line, when: 'at', step, fault: parseFault(faultText, limits, refuse) };
  }
  const every = WHEN.every.exec(words);
  if (every !== null) {
    const [, periodText, fromText, faultText = ''] = every;
    const steps = parseStep(periodText, limits, refuse);
    const from = fromText === undefined ? steps : parseStep(fromText, limits, refuse);
    return { line, when: 'every', steps, from, fault: parseFault(faultText, limits, refuse) };
  }
  const random = WHEN.random.exec(words);
  if (random !== null) {
    const [, countText, fromText, toText, kindsText] = random;
    const count = Number(countText);
    if (count < 1 || count > MAX_RANDOM_FAULTS)
      refuse(`expected 1 to ${MAX_RANDOM_FAULTS} random faults, got ${countText}`);
    const from = fromText === undefined ? 1 : parseStep(fromText, limits, refuse);
    // By default the last fault gets as many steps to recover as each of the others.
    const to =
      toText === undefined
        ? Math.ceil(from + ((limits.steps - from) * count) / (count + 1))
        : parseStep(toText, limits, refuse);
    if (to <= from) refuse(`expected random faults to a step after ${from}, got ${to}`);
    return { line, when: 'random', count, from, to, kinds: parseKinds(kindsText, refuse) };
  }
  return refuse(
    `expected 'at step N FAULT', 'every N steps FAULT' or 'N random faults', got '${words}'; FAULT is one of ${forms()}`,
  );
}

function parseStep(text: string | undefined, { steps }: ScheduleLimits, refuse: Refuse): number {
  const step = Number(text);
  return step >= 1 && step < steps ? step : refuse(`expected a step from 1 to ${steps - 1} of this run, got ${text}`);
}

function parseKinds(text: string | undefined, refuse: Refuse): readonly FaultKind[] {
  const kinds = text?.split(',').map((kind) => kind.trim()) ?? RANDOM_KINDS;
  const supported = RANDOM_KINDS.filter((kind) => kinds.includes(kind));
  const unknown = kinds.find((kind) => !supported.some((other) => other === kind));
  return unknown === undefined ? supported : refuse(`expected some of ${RANDOM_KINDS.join(', ')}, got '${unknown}'`);
}

function parseFault(words: string, limits: ScheduleLimits, refuse: Refuse): Fault {
  for (const { form, make } of FAULTS) {
    const pattern = form.replace(/\b[WTP]\b/g, (letter) => PATTERNS[letter] ?? letter);
    const match = new RegExp(`^${pattern}$`).exec(words);
    if (match === null) continue;
    const { groups = {} } = match;
    // An argument that the form lacks gets a placeholder, which its `make` ignores.
    return make({
      victim: groups['victim'] === undefined ? 0 : parseVictim(groups['victim'], limits, refuse),
      share: groups['share'] === undefined ? 1 : parsePercentage(groups['share'], refuse),
      forMs: groups['time'] === undefined ? 0 : parseSeconds(groups['time'], refuse),
    });
  }
  return refuse(`expected a fault, one of ${forms()}, got '${words}'`);
}

function parseVictim(text: string, { workers }: ScheduleLimits, refuse: Refuse): Victim {
  if (text === 'any') return text;
  const slot = Number(text);
  const isWorker = /^\d+$/.test(text) && slot < workers;
  return isWorker ? slot : refuse(`expected a worker from 0 to ${workers - 1}, or any, got '${text}'`);
}

function parsePercentage(text: string, refuse: Refuse): number {
  const percent = Number(text);
  return percent >= 1 && percent < 100 ? percent / 100 : refuse(`expected 1 to 99 %, got '${text}'`);
}

function parseSeconds(text: string, refuse: Refuse): number {
  const seconds = Number(text);
  return seconds > 0 && seconds <= MAX_FAULT_SECONDS
    ? 1000 * seconds
    : refuse(`expected seconds above 0 and up to ${MAX_FAULT_SECONDS}, got '${text}'`);
}

function forms(): string {
  return FAULTS.map(({ form }) => `'${form}'`).join(', ');
}
