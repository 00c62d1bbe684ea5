import {
  outageWindowMs,
  driveMembership,
  initialState,
  isFromMemberOrJoin,
  keepLedger,
  type MembershipEvent,
  type MembershipSettings,
  type MembershipState,
  type Outcome,
  readLedger,
  ledgerEventHandlers,
  type WorkerMessage,
} from '@circlet/coordinator/simulation';
import type { ControlMessage } from '@circlet/protocol';
import type { Recipe } from '@circlet/recipe';
import type { Random } from '../random.ts';
import type { Clock } from './clock.ts';
import { controlConnection, type Connection, type ConnectionEnds } from './connection.ts';
import type { Network } from './network.ts';
import type { SimulatedProcess } from './process.ts';
import type { Plant } from './worker.ts';

/** A coordinator that runs the real membership logic and ledger over simulated connections. */
export interface SimulatedCoordinator {
  readonly state: MembershipState;
  /** The run's outcome, or null while it runs. */
  readonly outcome: Outcome | null;
  readonly ledger: string;
  connect(process: SimulatedProcess, ends: Pick<ConnectionEnds, 'heard' | 'disconnected'>): Connection;
  /** Reports that the process in a worker slot has exited. */
  exited(slot: number, process: SimulatedProcess): void;
  dispatch(event: MembershipEvent): void;
}

export interface CoordinatorObserver {
  /** Is called for each event, with the states before and after it and the number of its effects. */
  decided(event: MembershipEvent, before: MembershipState, after: MembershipState, numEffects: number): void;
  /** Is called for each message that the coordinator receives or sends. */
  sent(who: 'coordinator' | 'worker', id: string, kind: string, body: unknown): void;
  logged(event: string, fields: Readonly<Record<string, unknown>>): void;
}

export interface CoordinatorDependencies {
  readonly clock: Clock;
  readonly network: Network;
  readonly random: Random;
  readonly settings: MembershipSettings;
  readonly recipe: Recipe;
  /** The ledger of the previous run, or an empty string. */
  readonly ledger: string;
  readonly restart: (slot: number) => void;
  readonly observe: CoordinatorObserver;
  readonly plant: Plant | null;
}

/** These intervals match the real coordinator's. */
const TICK_MS = 500;
const ALL_SEEN_MS = 1_500;

export function startCoordinator(dependencies: CoordinatorDependencies): SimulatedCoordinator {
  const { clock, settings, recipe, restart, observe, plant } = dependencies;
  const connections = new Map<string, Connection>();
  let outcome: Outcome | null = null;
  let numEffects = 0;
  let numConnections = 0;
  const previous = dependencies.ledger === '' ? null : readLedger('ledger.jsonl', Buffer.from(dependencies.ledger));
  let text = previous === null ? '' : dependencies.ledger.slice(0, previous.wholeBytes);
  const store = {
    append: (more: string) => void (text += more),
    sync: () => undefined,
    [Symbol.dispose]: () => undefined,
  };
  const keeper = keepLedger({ store, previous, nowMs: () => clock.nowMs });
  const ledger = ledgerEventHandlers(keeper, recipe, settings.runDirectory);

  const membership = driveMembership(initialState(settings), {
    send(to, kind, body) {
      numEffects++;
      observe.sent('coordinator', to, kind, body);
      if (plant === 'commit-once' && kind === 'commit' && membership.state.generation > 1) return;
      if (connections.get(to)?.down(kind, body) === false) gone(to);
    },
    log(event, fields) {
      numEffects++;
      observe.logged(event, fields);
    },
    record() {
      numEffects++;
      ledger.record();
    },
    account(report) {
      numEffects++;
      if (plant !== 'forget-survivors') ledger.account(report);
    },
    restart(slot) {
      numEffects++;
      restart(slot);
    },
    begin: (before, after) => ledger.changed(before, after),
    keep: () => true,
    changed: () => undefined,
  });
  void membership.outcome.then((end) => {
    outcome = end;
    ledger.end(end);
  });
  const dispatch = (event: MembershipEvent): void => {
    const before = membership.state;
    numEffects = 0;
    membership.dispatch(event);
    observe.decided(event, before, membership.state, numEffects);
  };
  const gone = (id: string): void => {
    dispatch({ kind: 'disconnected', id, nowMs: clock.nowMs });
    clock.after(outageWindowMs(membership.state.settings), () => dispatch({ kind: 'tick', nowMs: clock.nowMs }));
  };
  const received = (id: string, message: ControlMessage): void => {
    observe.sent('worker', id, message.kind, message.body);
    const heard = plant === 'no-fence' ? asOfNow(message, membership.state) : message;
    if (isFromMemberOrJoin(membership.state, id, heard.kind)) ledger.message(heard);
    if (plant === 'commit-once-one-is-ready' && heard.kind === 'ready') {
      connections.get(id)?.down('commit', { generation: heard.body.generation });
    }
    dispatch({ kind: 'message', id, nowMs: clock.nowMs, message: heard as WorkerMessage });
  };
  const tick = (): void => {
    if (outcome !== null) return;
    dispatch({ kind: 'tick', nowMs: clock.nowMs });
    ledger.tick();
    clock.after(TICK_MS, tick);
  };
  clock.after(TICK_MS, tick);
  return {
    get state() {
      return membership.state;
    },
    get outcome() {
      return outcome;
    },
    get ledger() {
      return text;
    },
    connect(process, ends) {
      const id = `${process.pid}.${++numConnections}`;
      const connection = controlConnection(id, dependencies, process, {
        ...ends,
        received: (message) => received(id, message),
        closed: () => gone(id),
      });
      connections.set(id, connection);
      return connection;
    },
    exited(slot, { ending }) {
      clock.after(ending?.bySignal === true ? 0 : ALL_SEEN_MS, () =>
        dispatch({ kind: 'exited', slot, how: ending?.how ?? '', nowMs: clock.nowMs }),
      );
    },
    dispatch,
  };
}

/** Plants a bug for the invariants to find: it relabels every message with the current generation. */
function asOfNow(message: ControlMessage, { generation }: MembershipState): ControlMessage {
  return 'generation' in message.body
    ? ({ kind: message.kind, body: { ...message.body, generation } } as ControlMessage)
    : message;
}
