import type { ControlBodies } from '@circlet/protocol';
import { type Effect, type MembershipEvent, type MembershipState, type Outcome } from '../membership/state.ts';
import { step } from '../membership/step.ts';

/** Holds the membership state, passes events to the pure `step` function and performs the effects that it returns. */
export interface MembershipDriver {
  readonly state: MembershipState;
  /** Resolves when the run has ended, in whatever way. */
  readonly outcome: Promise<Outcome>;
  dispatch(event: MembershipEvent): void;
}

export interface MembershipDriverDependencies {
  readonly send: <K extends keyof ControlBodies>(to: string, kind: K, body: ControlBodies[K]) => void;
  readonly log: (event: string, fields: Readonly<Record<string, unknown>>) => void;
  /** Flushes all reported steps to the ledger on disk. */
  readonly record: () => void;
  /** Adds to the ledger the steps that a surviving worker has trained but not reported. */
  readonly account: (report: ControlBodies['available']) => void;
  /** Restarts a worker of this host. `slot` is its index, which it keeps across restarts. */
  readonly restart: (slot: number) => void;
  /** Records in the ledger the start of a generation, if one starts between the two states. */
  readonly begin: (before: MembershipState, after: MembershipState) => void;
  /** Writes the state to disk before `send` delivers anything more. Returns false if another coordinator has taken over. */
  readonly keep: (state: MembershipState) => boolean;
  readonly changed: (before: MembershipState, after: MembershipState) => void;
}

/**
 * Runs the membership state machine, which decides which workers form each generation. It writes the ledger first, then
 * the state, and only then sends messages. So whatever a worker has been sent is on disk, and another coordinator can
 * take over at any moment.
 *
 * @param from - A new state, or that of a coordinator that was killed.
 */
export function driveMembership(
  from: MembershipState,
  {
    send,
    log,
    record: flushLedger,
    account: addUnreportedSteps,
    restart,
    begin: recordGenerationStart,
    keep: saveState,
    changed,
  }: MembershipDriverDependencies,
): MembershipDriver {
  let state = from;
  const { promise: outcome, resolve: settle } = Promise.withResolvers<Outcome>();
  // The previous coordinator was killed after the run had ended, but before it reported the outcome.
  if (from.ended !== null) settle(from.ended.outcome);
  const perform = (effect: Effect): void => {
    switch (effect.kind) {
      case 'send':
        return send(effect.to, effect.message, effect.body);
      case 'log':
        return log(effect.event, effect.fields);
      case 'record':
        return flushLedger();
      case 'account':
        return addUnreportedSteps(effect.waitingReport);
      case 'restart':
        return restart(effect.slot);
      case 'end':
        return settle(effect.outcome);
    }
  };
  return {
    get state() {
      return state;
    },
    outcome,
    dispatch(event) {
      const before = state;
      const decision = step(state, event);
      state = decision.state;
      const isLedgerEffect = ({ kind }: Effect): boolean => kind === 'record' || kind === 'account';
      decision.effects.filter(isLedgerEffect).forEach(perform);
      recordGenerationStart(before, state);
      if (decision.effects.length > 0) {
        const isStillCoordinator = saveState(state);
        if (!isStillCoordinator) return;
      }
      decision.effects.filter((effect) => !isLedgerEffect(effect)).forEach(perform);
      changed(before, state);
    },
  };
}
