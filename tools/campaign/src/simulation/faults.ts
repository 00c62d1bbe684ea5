import type { Cluster } from './cluster.ts';
import { COORDINATOR } from './network.ts';
import { type Fault, SOUNDNESS_OF } from './schedule.ts';
import type { SimulatedWorker } from './worker.ts';

/** These faults may cost no step. */
const HARMLESS_KINDS: readonly Fault['kind'][] = [
  'join',
  'drain',
  'end the run',
  'cut-off spare',
  'kill a rank after its rows',
];

/** Schedules the faults of a simulation. Returns the counts of those that were injected, by kind. */
export function befall(
  cluster: Cluster,
  faults: readonly Fault[],
  tell: (text: () => string) => void,
): Record<string, number> {
  const { clock } = cluster;
  const happened: Record<string, number> = {};
  let waiting: Fault[] = [];
  const happen = (fault: Fault): void => {
    if (cluster.isComplete || !apply(cluster, fault, tell)) return;
    cluster.disturbed(!HARMLESS_KINDS.includes(fault.kind));
    happened[fault.kind] = (happened[fault.kind] ?? 0) + 1;
  };
  cluster.onMessage((kind) => {
    if (waiting.length === 0) return;
    const due = waiting.filter(({ when }) => when === kind);
    if (due.length === 0) return;
    waiting = waiting.filter((fault) => !due.includes(fault));
    // The fault lands just before, with or just after the message.
    due.forEach((fault) => clock.after(fault.other % 40, () => happen(fault)));
  });
  for (const fault of faults) {
    clock.after(fault.atMs, () => {
      if (fault.when === '') happen(fault);
      else waiting.push(fault);
    });
  }
  return happened;
}

/** Injects one fault, and returns whether it found a worker to hit. */
function apply(cluster: Cluster, fault: Fault, tell: (text: () => string) => void): boolean {
  const { clock, network } = cluster;
  const living = cluster.workers.filter(({ process }) => process.isAlive);
  const one = living[fault.who % living.length];
  const { kind, forMs, isOneWay } = fault;
  if (kind === 'join') {
    tell(() => 'a worker joins by hand');
    cluster.join('sound');
    return true;
  }
  if (kind === 'cut-off spare') return addCutOffSpare(cluster, fault, tell);
  if (kind === 'kill a rank after its rows') return killAfterRows(cluster, tell);
  if (one === undefined) return false;
  const { process } = one;
  tell(() => `fault: ${kind} of process ${process.pid}`);
  switch (kind) {
    case 'kill':
      process.end('was killed by SIGKILL', true);
      return true;
    case 'kill all':
      living.forEach((worker) => worker.process.end('was killed by SIGKILL', true));
      return true;
    case 'power loss': {
      // A host has one or two workers.
      const first = living.indexOf(one);
      for (const worker of living.slice(first, first + 1 + (fault.other % 2))) cluster.powerOff(worker, forMs);
      return true;
    }
    case 'stop':
      process.stop();
      clock.after(forMs, () => process.go());
      return true;
    case 'slow':
      process.slowness = 4;
      clock.after(forMs, () => (process.slowness = 1));
      return true;
    case 'cut off':
      cut(process.place, COORDINATOR, fault);
      return true;
    case 'partition': {
      const other = neighbourOf(cluster, living, one, fault);
      if (other === undefined) return false;
      cut(process.place, other.process.place, fault);
      return true;
    }
    case 'firewall':
      network.setFirewall(process.place, fault.other % 3 === 0 ? 'outgoing' : 'incoming');
      clock.after(forMs, () => network.setFirewall(process.place, null));
      return true;
    case 'reset':
      network.reset(process.place);
      return true;
    case 'drain':
      cluster.notices.reclaim(one);
      return true;
    case 'end the run':
      cluster.coordinator.dispatch({ kind: 'stop', reason: 'a user asked', nowMs: clock.nowMs });
      return true;
    case 'fail':
    case 'flap':
    case 'out of memory': {
      const soundness = SOUNDNESS_OF[kind] ?? 'sound';
      if (one.slot < 0) {
        cluster.join(soundness);
        return true;
      }
      cluster.spoil(one, soundness, 1 + (fault.other % 5));
      process.end('was killed by SIGKILL', true);
      return true;
    }
  }

  function cut(a: string, b: string, { other }: Fault): void {
    const [from, to] = other % 2 === 0 ? [a, b] : [b, a];
    network.cut(from, to);
    if (!isOneWay) network.cut(to, from);
    clock.after(forMs, () => {
      network.heal(from, to);
      network.heal(to, from);
    });
  }
}

/** Starts a worker that reaches the coordinator, and that no other worker can reach. A first generation would need it. */
function addCutOffSpare(cluster: Cluster, { forMs }: Fault, tell: (text: () => string) => void): boolean {
  const { clock, network, coordinator } = cluster;
  if (!coordinator.state.hasTrained || coordinator.outcome !== null) return false;
  tell(() => 'a worker joins from behind a firewall');
  const { place } = cluster.join('sound').process;
  network.setFirewall(place, 'incoming');
  clock.after(forMs, () => network.setFirewall(place, null));
  return true;
}

/** Kills a rank as soon as a stop's checkpoint has all its rows, and so no longer needs it. */
function killAfterRows(cluster: Cluster, tell: (text: () => string) => void): boolean {
  const { clock, coordinator } = cluster;
  const look = (): void => {
    const { stopping, phase, step } = coordinator.state;
    const { draft } = cluster.checkpoints;
    if (!stopping || phase === 'ended') return;
    if (draft?.stage !== 'whole' || draft.step !== step) return void clock.after(100, look);
    const victim = cluster.workers.find(({ process }) => process.isAlive && process !== draft.writer)?.process;
    tell(() => `fault: kill of process ${victim?.pid}`);
    victim?.end('was killed by SIGKILL', true);
  };
  look();
  return coordinator.state.stopping;
}

/**
 * Picks the other end of a network partition. It prefers a neighbor in the ring, because only those links carry data.
 */
function neighbourOf(
  { coordinator }: Cluster,
  living: readonly SimulatedWorker[],
  one: SimulatedWorker,
  { other }: Fault,
): SimulatedWorker | undefined {
  const { members } = coordinator.state;
  const rank = members.find(({ id }) => id === one.connection)?.rank ?? -1;
  const next = members.find((member) => rank >= 0 && member.rank === rank + 1 - 2 * (other % 2));
  const near = living.find(({ connection }) => connection === next?.id);
  const others = living.filter((worker) => worker !== one);
  return other % 5 > 0 && near !== undefined ? near : others[other % Math.max(1, others.length)];
}
