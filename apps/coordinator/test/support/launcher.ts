import type { Offer } from '../../src/cluster/job/offer.ts';
import type { Disconnection } from '../../src/cluster/launchers/ssh/connection.ts';
import { decide } from '../../src/cluster/launchers/ssh/decide.ts';
import {
  initialLauncher,
  type LauncherEffect,
  type LauncherEvent,
} from '../../src/cluster/launchers/ssh/launcher-state.ts';
import type { TaskState } from '../../src/cluster/launchers/ssh/messages.ts';

type Untimed<Event> = Event extends unknown ? Omit<Event, 'nowMs'> : never;

export const KILLED = { end: { code: null } };
export const TRAINED = { runDir: 'run', hasTrained: true };
export const exited = (code: number, more: TaskState = {}): TaskState => ({ end: { code }, ...more });

/** Returns the state of a coordinator that trains with one worker on each host, and with a --worker-wait of a minute. */
export function opened(numHosts: number, minWorkers: number): TaskState {
  const shareOf = (rank: number) => ({ offer: { rank } as Offer, numWorkers: 1, address: `10.0.0.${rank}` });
  const shares = Array.from({ length: numHosts }, (_, rank) => shareOf(rank));
  return { ...TRAINED, shares, limits: { minWorkers, waitMs: 60_000 } };
}

/** Returns a launcher for the hosts a, b, …, on a clock of its own. By default its first attempt has begun. */
export function launcher({ numHosts = 2, isRunNamed = true, isConnected = true } = {}) {
  let [state, nowMs] = [initialLauncher([...'abcd'.slice(0, numHosts)], isRunNamed), 0];
  const effects: (LauncherEffect & { readonly atMs: number })[] = [];
  const send = (event: Untimed<LauncherEvent>): void => {
    // A decision that changed its input would throw.
    [state, ...state.hosts].forEach(Object.freeze);
    const decision = decide(state, { ...event, nowMs });
    state = decision.state;
    effects.push(...decision.effects.map((effect) => ({ ...effect, atMs: nowMs })));
  };
  const report = (rank: number, task: TaskState) =>
    send({ kind: 'reported', rank, number: state.hosts[rank]?.number ?? 0, task });
  const all = <Kind extends LauncherEffect['kind']>(kind: Kind) =>
    effects.filter((effect): effect is (typeof effects)[number] & { kind: Kind } => effect.kind === kind);
  if (isConnected) state.hosts.forEach((_, rank) => send({ kind: 'connected', rank }));
  effects.length = 0;
  return {
    send,
    report,
    /** The coordinator reports this end, and the other tasks are killed. */
    endAll: (task: TaskState) => state.hosts.forEach((_, rank) => report(rank, rank === 0 ? task : KILLED)),
    cut: (rank: number, cause: Disconnection['cause'] = 'lost') =>
      send({ kind: 'disconnected', rank, why: { cause, code: 1, text: 'what it printed' } }),
    wait(seconds: number) {
      for (let second = 0; second < seconds; second++) {
        nowMs += 1_000;
        send({ kind: 'tick' });
      }
    },
    all,
    /** Returns the seconds at which the effects of one kind have happened. */
    times: (kind: LauncherEffect['kind']) => all(kind).map(({ atMs }) => atMs / 1000),
  };
}
