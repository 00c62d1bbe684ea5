import type { Recipe } from '@circlet/recipe';
import { hostname } from 'node:os';
import { timestampMs } from '@circlet/common/internal/clocks';
import { Gauge, type Registry } from 'prom-client';
import { fullSize } from '../membership/settings.ts';
import { removedMembers } from '../membership/members.ts';
import type { MembershipState, MemberState } from '../membership/state.ts';
import { hostMetrics } from './host-metrics.ts';
import { countMissing, nextNumWanted, numConnected, type RunState, runStateOf } from './run-state.ts';

/** The Prometheus metrics that say which run this is, and whether it is well. */
export interface RunMetrics {
  /** @param resumedFrom - The name of the run that this one continues in a new folder, or empty. */
  began(state: MembershipState, recipe: Recipe, resumedFrom: string): void;
  changed(before: MembershipState, after: MembershipState): void;
  /** Reports a state that the membership does not know of, such as an error of the coordinator itself. */
  override(state: RunState): void;
  /** Sets the state that a stop ends in. Only a stop that a person or a scheduler has asked for is `stopped`. */
  countStopAs(state: () => RunState): void;
  /** Makes a worker that leaves count as missing, because its host was preempted and should return. */
  expectBack(memberId: string): void;
  hasLauncher(isConnected: boolean): void;
  state(): RunState;
  /** Returns how many workers the run should have, and how many of them it lacks. */
  workers(): { readonly wanted: number; readonly missing: number };
}

export function runMetrics(registry: Registry, isHung: () => boolean): RunMetrics {
  const registers = [registry];
  let latest: MembershipState | null = null;
  let overridden: RunState | null = null;
  let stoppedState = (): RunState => 'stopped';
  const expectedBack = new Set<string>();
  let numWanted = 0;
  const currentState = (): RunState | null => {
    const state = overridden ?? (latest === null ? null : runStateOf(latest, isHung()));
    return state === 'stopped' ? stoppedState() : state;
  };
  const workers: RunMetrics['workers'] = () =>
    latest === null ? { wanted: 0, missing: 0 } : countMissing(latest, numWanted);
  const info = new Gauge({
    name: 'circlet_run_info',
    help: 'Always 1. The labels describe the run, and the values of several losses are separated by commas. "resumed_from" names the run that this one continues.',
    labelNames: ['recipe', 'loss', 'gamma', 'margin', 'version', 'resumed_from'],
    registers,
  });
  // With a time as its value, `topk` finds a run's last state after its coordinators have gone.
  new Gauge({
    name: 'circlet_run_state_timestamp_seconds',
    help: 'Unix time of this scrape. "host" is that of the coordinator, and "state" that of the run: "rendezvous" (waiting for nodes), "waiting" (for workers), "starting", "compiling", "training", "validating", "stalled", "stopping", "complete", "stopped", "preempted" (on --hosts or Kubernetes, until the job is restarted), "failed" or "resumed" (on another node).',
    labelNames: ['state', 'host'],
    registers,
    collect() {
      const state = currentState();
      if (state === null) return;
      this.reset();
      this.set({ state, host: hostname() }, timestampMs() / 1000);
    },
  });
  new Gauge({
    name: 'circlet_workers_wanted',
    help: 'Number of workers that the run should have. It follows planned resizes, but does not fall when a worker is lost.',
    registers,
    collect() {
      this.set(workers().wanted);
    },
  });
  new Gauge({
    name: 'circlet_workers_missing',
    help: 'Number of wanted workers that do not train, because they are lost, quarantined, unable to connect to each other, or not admitted yet. While a job starts, a worker that has joined is not missing.',
    registers,
    collect() {
      this.set(workers().missing);
    },
  });
  new Gauge({
    name: 'circlet_workers_connected',
    help: 'Number of joined workers, without those whose connection has closed.',
    registers,
    collect() {
      this.set(latest === null ? 0 : numConnected(latest));
    },
  });
  const launcherConnected = new Gauge({
    name: 'circlet_launcher_connected',
    help: 'Whether the launcher of --hosts, which restarts tasks and the job, has been in contact in the last 30 seconds. Other runs have no series.',
    registers,
  });
  launcherConnected.remove();
  const updateHosts = hostMetrics(registry);
  return {
    began(state, { name, losses }, resumedFrom) {
      latest = state;
      // After a failover, the workers and restarts of that moment are all that is known.
      numWanted = state.hasTrained
        ? state.members.filter(({ hasTrained }) => hasTrained).length + state.restarts.length
        : fullSize(state.settings);
      const valuesOf = (key: string): string =>
        losses
          .flatMap((loss) => Object.entries(loss).flatMap(([at, value]) => (at === key ? [String(value)] : [])))
          .join();
      const [loss, gamma, margin] = [valuesOf('kind'), valuesOf('gamma'), valuesOf('margin')];
      const version = state.settings.circletVersion;
      info.set({ recipe: name, loss, gamma, margin, version, resumed_from: resumedFrom }, 1);
    },
    changed(previous, after) {
      latest = after;
      const hasLeft = expectedBack.size > 0 && removedMembers(previous, after).some(({ id }) => expectedBack.has(id));
      const asLost = (member: MemberState): MemberState =>
        expectedBack.has(member.id) ? { ...member, isLeaving: false } : member;
      const before = hasLeft ? { ...previous, members: previous.members.map(asLost) } : previous;
      updateHosts(before, after);
      numWanted = nextNumWanted(numWanted, before, after);
    },
    countStopAs: (state) => void (stoppedState = state),
    expectBack: (id) => void expectedBack.add(id),
    hasLauncher: (isConnected) => launcherConnected.set(Number(isConnected)),
    state: () => currentState() ?? 'starting',
    workers,
    override: (state) => void (overridden = state),
  };
}
