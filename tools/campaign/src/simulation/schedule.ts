import { type Random, randomOf } from '../random.ts';
import type { MemoryLimits } from './built-worker.ts';
import type { DiskSpeed } from './disk.ts';
import type { Soundness } from './worker.ts';

/** A simulated cluster and its faults. The seed determines both, and also the messages' small delays. */
export interface Schedule {
  readonly seed: number;
  readonly cluster: ClusterSettings;
  readonly faults: readonly Fault[];
}

export interface ClusterSettings {
  /**
   * Whether the coordinator starts and restarts the workers. Otherwise they are started by hand, each on its own host.
   */
  readonly isLaunched: boolean;
  /** Whether the head is sharded, so that every rank has weights of its own. */
  readonly isSharded?: boolean;
  readonly numWorkers: number;
  readonly minWorkers: number;
  readonly maxWorkers: number;
  readonly dwellMs: number;
  readonly waitMs: number;
  readonly totalSteps: number;
  readonly checkpointEvery: number;
  /** The time that a healthy worker takes for one step's gradients. */
  readonly computeMs: number;
  readonly buildMs: number;
  /** One in this many batches has a loss that is not finite, or none if this is 0. */
  readonly notFiniteOneIn: number;
  readonly disk: DiskSpeed;
  /** The time in which a host's link sends the whole head. */
  readonly headMs: number;
  /** The recipe's intervals, of which 0 means never: of checkpoints by the clock, of permanent ones and of validations. */
  readonly checkpointEveryMs: number;
  readonly keepEvery: number;
  readonly validateEvery: number;
  readonly validationMs: number;
  readonly fewestWorkers: MemoryLimits;
}

export const FAULT_KINDS = [
  'kill',
  'kill all',
  'stop',
  'slow',
  'partition',
  'cut off',
  'join',
  'drain',
  'fail',
  'flap',
  'out of memory',
  'end the run',
  'power loss',
  'firewall',
  'reset',
  'cut-off spare',
  'kill a rank after its rows',
] as const;

export interface Fault {
  readonly kind: (typeof FAULT_KINDS)[number];
  readonly atMs: number;
  /** The fault waits for the next control message of this kind, or for none if this is empty. */
  readonly when: string;
  /** This number selects the victim among the workers that are alive then. */
  readonly who: number;
  readonly other: number;
  /** The duration of a suspension, a partition or a power loss. */
  readonly forMs: number;
  readonly isOneWay: boolean;
}

/** A fault can wait for one of these messages, so that it lands in the middle of the protocol. */
const MOMENTS = [
  'prepare',
  'ready',
  'commit',
  'abandon',
  'available',
  'progress',
  'settled',
  'recorded',
  'checkpointSaved',
  'drain',
  'suspect',
  'finished',
  'join',
  'goodbye',
];

/** Apart from its gradients, a simulated step takes this long. */
const STEP_MS = 60;
/** Training is extended by this time for each fault, to leave room for the others. */
const EACH_MS = 2_000;

/** @param size - The number of workers. By default it is drawn too. */
export function drawSchedule(seed: number, size?: number): Schedule {
  const random = randomOf(seed, 'schedule', 0);
  // The number of workers is drawn on a logarithmic scale from 2 to 64, and is at most 5 half of the time.
  const drawnSize = Math.min(64, Math.floor(2 ** (1 + 5.01 * (random.next() / 2 ** 32) ** 1.7)));
  const numWorkers = size ?? drawnSize;
  const isLaunched = random.isTrue(0.5);
  const cluster = {
    isLaunched,
    numWorkers,
    minWorkers: random.isTrue(0.5) ? 1 : 1 + random.below(numWorkers),
    maxWorkers: random.isTrue(0.7) ? Math.min(Math.max(64, numWorkers), numWorkers + random.below(4)) : numWorkers,
    dwellMs: random.pick([0, 2_000, 10_000]),
    waitMs: random.pick([20_000, 60_000, 60_000]),
    totalSteps: 8 + random.below(18),
    checkpointEvery: 2 + random.below(6),
    computeMs: random.pick([30, 200, 800, 1_500]),
    buildMs: random.pick([200, 2_000, 8_000]),
    notFiniteOneIn: random.isTrue(0.3) ? 7 + random.below(20) : 0,
  };
  const sizes = {
    disk: { valuesMs: cluster.computeMs + 25, flushMs: cluster.computeMs + 25 },
    headMs: cluster.computeMs,
    checkpointEveryMs: 0,
    validationMs: 500,
    fewestWorkers: { forRows: 1, forStep: 1 },
  };
  // Most faults start after the first step, because losing a worker before it ends a launched run.
  const firstMs = random.isTrue(0.1) ? 0 : cluster.buildMs + 1_500;
  const numFaults = 1 + random.below(random.pick([4, 10, 24]));
  const kinds = kindsOf(random, isLaunched);
  const withinMs = cluster.totalSteps * (cluster.computeMs + STEP_MS) + numFaults * EACH_MS;
  const faults = Array.from({ length: numFaults }, () => drawFault(random, kinds, firstMs, withinMs));
  return {
    seed,
    cluster: {
      ...cluster,
      ...sizes,
      isSharded: random.isTrue(0.5),
      keepEvery: random.pick([0, 7]),
      validateEvery: random.pick([0, 5]),
    },
    faults: faults.sort((a, b) => a.atMs - b.atMs),
  };
}

/** The faults of {@link drawOutages} begin within this time, and the run then goes on for much longer. */
const OUTAGES_MS = 400_000;
const OUTAGE_KINDS = [
  'power loss',
  'power loss',
  'power loss',
  'kill',
  'cut off',
  'partition',
  'fail',
  'drain',
  'join',
] as const;
/** These are the moments at which a sharded head grows. */
const GROWTH_MOMENTS = ['drain', 'settled', 'checkpointSaved', 'available', 'prepare', 'ready', 'commit'];

/** Draws a long run in which hosts stay away for minutes, mostly with a sharded head. It has the time to grow again. */
export function drawOutages(seed: number, size?: number): Schedule {
  const random = randomOf(seed, 'outages', 0);
  const numWorkers = size ?? 2 + random.below(4);
  const cluster: ClusterSettings = {
    ...drawSchedule(seed, numWorkers).cluster,
    isSharded: random.isTrue(0.8),
    minWorkers: 1,
    waitMs: 20_000,
    totalSteps: 400,
    checkpointEvery: random.pick([5, 40, 1_000]),
    computeMs: 3_000,
  };
  const faults = Array.from({ length: 1 + random.below(5) }, (_, index): Fault => {
    const fault = drawFault(random, index === 0 ? ['power loss'] : OUTAGE_KINDS, cluster.buildMs + 5_000, OUTAGES_MS);
    const when = index > 0 && random.isTrue(0.6) ? random.pick(GROWTH_MOMENTS) : '';
    return { ...fault, when, forMs: fault.kind === 'power loss' ? 10_000 + random.below(150_000) : fault.forMs };
  });
  return { seed, cluster, faults: faults.sort((a, b) => a.atMs - b.atMs) };
}

/** Draws a sharded head whose workers leave and join, alone or several at once. A fault strikes in every other change. */
export function drawChanges(seed: number, size?: number): Schedule {
  const random = randomOf(seed, 'changes', 0);
  const numWorkers = size ?? 2 + random.below(7);
  const cluster: ClusterSettings = {
    ...drawSchedule(seed, numWorkers).cluster,
    isSharded: true,
    isLaunched: false,
    minWorkers: 1,
    maxWorkers: numWorkers + random.below(3),
    // A leaver or a stop does not wait for a slow first step.
    ...(seed % 2 === 0 ? { totalSteps: 30, computeMs: 5_000 } : { totalSteps: 60, computeMs: 1_500 }),
  };
  const faults = Array.from({ length: 2 + random.below(4) }, (_, index): Fault[] => {
    const atMs = cluster.buildMs + 5_000 + 15_000 * index;
    const changes = Array.from({ length: 1 + random.below(3) }, () => ({
      ...drawFault(random, ['drain', 'join'], atMs, random.pick([1, 3_000])),
      when: '',
    }));
    const death = {
      ...drawFault(random, ['kill', 'kill', 'cut off', 'reset'], atMs, 3_000),
      when: random.pick(CHANGE_MOMENTS),
    };
    return random.isTrue(0.5) ? [...changes, death] : changes;
  });
  return { seed, cluster, faults: faults.flat().sort((a, b) => a.atMs - b.atMs) };
}

/** Without a message to wait for, a fault strikes at any time of a change. */
const CHANGE_MOMENTS = ['', '', 'drain', 'available', 'prepare', 'goodbye', 'ready', 'commit'];

const NOTICE_KINDS = ['drain', 'drain', 'drain', 'drain', 'join', 'join', 'cut-off spare', 'end the run'] as const;
const NOTICE_MOMENTS = ['', '', 'prepare', 'ready', 'commit', 'drain', 'recorded', 'recorded', 'checkpointSaved'];

/**
 * Draws a large model, whose checkpoints, validations and joins take longer than a notice. Its workers leave and join,
 * and it is stopped. In most of these schedules nothing else goes wrong, so that they may lose no step.
 */
export function drawNotices(seed: number, size?: number): Schedule {
  const random = randomOf(seed, 'notices', 0);
  const numWorkers = size ?? 1 + random.below(5);
  const isSharded = random.isTrue(0.8);
  const forStep = isSharded && random.isTrue(0.25) ? 1 + random.below(numWorkers) : 1;
  const cluster: ClusterSettings = {
    isLaunched: false,
    isSharded,
    numWorkers,
    minWorkers: random.isTrue(0.8) ? 1 : 1 + random.below(numWorkers),
    maxWorkers: numWorkers + random.below(2),
    dwellMs: random.pick([0, 2_000]),
    waitMs: 60_000,
    totalSteps: 20 + random.below(20),
    computeMs: random.pick([1_000, 3_000, 5_000]),
    buildMs: 2_000,
    notFiniteOneIn: 0,
    disk: { valuesMs: random.pick([200, 10_000, 40_000]), flushMs: random.pick([200, 200, 20_000]) },
    headMs: random.pick([200, 10_000, 60_000]),
    checkpointEvery: random.pick([1, 6, 1_000, 1_000]),
    checkpointEveryMs: random.pick([0, 30_000]),
    keepEvery: random.pick([0, 9]),
    validateEvery: random.pick([0, 7]),
    validationMs: random.pick([500, 20_000]),
    fewestWorkers: { forRows: Math.max(1, forStep - random.below(2)), forStep },
  };
  const withinMs = cluster.totalSteps * cluster.computeMs + cluster.disk.valuesMs;
  const kinds = [...NOTICE_KINDS, ...(random.isTrue(0.2) ? (['reset', 'reset', 'kill'] as const) : [])];
  const faults = Array.from({ length: 2 + random.below(6) }, (): Fault[] => {
    const fault = { ...drawFault(random, kinds, 6_000, withinMs), when: random.pick(NOTICE_MOMENTS) };
    if (random.isTrue(0.5)) return [fault];
    const kind = fault.kind === 'end the run' ? 'kill a rank after its rows' : random.pick(kinds);
    return [fault, { ...drawFault(random, [kind], fault.atMs, 5_000), when: '' }];
  });
  return { seed, cluster, faults: faults.flat().sort((a, b) => a.atMs - b.atMs) };
}

const LINK_KINDS = ['firewall', 'partition', 'kill', 'kill', 'join', 'join', 'drain', 'end the run'] as const;

/** Draws links that work in only one direction for up to a quarter of an hour, and faults that make the group form again. */
export function drawOneWayLinks(seed: number, size?: number): Schedule {
  const random = randomOf(seed, 'one-way links', 0);
  const cluster: ClusterSettings = {
    ...drawSchedule(seed, size ?? 2 + random.below(3)).cluster,
    isSharded: random.isTrue(0.3),
    totalSteps: 100,
    checkpointEvery: random.pick([5, 1_000]),
    computeMs: 5_000,
  };
  const faults = Array.from({ length: 2 + random.below(4) }, (_, index): Fault => {
    const withinMs = index === 0 && random.isTrue(0.2) ? 1 : 120_000;
    const fault = drawFault(random, index === 0 ? ['firewall'] : LINK_KINDS, 0, withinMs);
    return { ...fault, forMs: 30_000 + random.below(870_000), isOneWay: true };
  });
  return { seed, cluster, faults: faults.sort((a, b) => a.atMs - b.atMs) };
}

const SPECIAL_KINDS: readonly Fault['kind'][] = [
  'kill all',
  'end the run',
  'power loss',
  'firewall',
  'cut-off spare',
  'kill a rank after its rows',
];

/**
 * Picks a weighted subset of the fault kinds, because mixing all kinds in every schedule would let some hide the
 * effects of others.
 */
function kindsOf(random: Random, isLaunched: boolean): readonly Fault['kind'][] {
  const common = FAULT_KINDS.filter((kind) => !SPECIAL_KINDS.includes(kind));
  const possible = common.filter((kind) => (isLaunched ? kind !== 'flap' : true));
  const favourites = Array.from({ length: 6 }, () => random.pick(possible));
  const rare = [
    ...(random.isTrue(0.3) ? (['kill all'] as const) : []),
    ...(random.isTrue(0.05) ? (['end the run'] as const) : []),
  ];
  return [...possible, ...favourites, ...favourites, ...rare];
}

function drawFault(random: Random, kinds: readonly Fault['kind'][], firstMs: number, withinMs: number): Fault {
  return {
    kind: random.pick(kinds),
    atMs: firstMs + random.below(withinMs),
    when: random.isTrue(0.4) ? random.pick(MOMENTS) : '',
    who: random.next(),
    other: random.next(),
    forMs: random.pick([100, 1_000, 2_500, 8_000, 20_000, 45_000]) + random.below(500),
    isOneWay: random.isTrue(0.4),
  };
}

/** Describes a schedule with one line for each fault, for the report of a failure. */
export function describeSchedule({ seed, cluster, faults }: Schedule): string[] {
  const settings = Object.entries(cluster).map(([name, value]) => `${name}=${JSON.stringify(value)}`);
  return [
    `schedule ${seed}: ${settings.join(' ')}`,
    ...faults.map(({ kind, atMs, when, who, other, forMs, isOneWay }) => {
      const pair = kind === 'partition' ? `${who} ${other}` : `${who}`;
      return `  at ${atMs} ms${when === '' ? '' : `, at the next ${when}`}: ${kind} ${pair} for ${forMs} ms${isOneWay ? ', one way' : ''}`;
    }),
  ];
}

export const SOUNDNESS_OF: Readonly<Partial<Record<Fault['kind'], Soundness>>> = {
  fail: 'failing',
  flap: 'flapping',
  'out of memory': 'out of memory',
};
