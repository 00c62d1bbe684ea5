import type { ControlBodies } from '@circlet/protocol';
import type { PageAction, PageRoutes } from '@circlet/security';
import { workers } from '../membership/describe.ts';
import {
  isInGeneration,
  isTraining,
  type MembershipEvent,
  type MembershipState,
  countRemaining,
} from '../membership/state.ts';

export interface ActionDependencies {
  readonly token: string;
  /** Returns which workers are in the run. Its generation is the current process group. */
  readonly state: () => MembershipState;
  /** Passes an event to the state machine that decides which workers train. `send` messages one worker. */
  readonly dispatch: (event: MembershipEvent) => void;
  readonly send: <K extends keyof ControlBodies>(to: string, kind: K, body: ControlBodies[K]) => void;
  /** Records a dashboard user's action in events.jsonl. */
  readonly log: (event: string, fields: Readonly<Record<string, unknown>>) => void;
  readonly nowMs: () => number;
}

const REASON = 'a dashboard user asked for it';

/**
 * Returns the routes of the dashboard's buttons: stop the run, save a checkpoint, and drain a worker (let it leave
 * after this step). They dispatch the same events as signals and workers do.
 */
export function actionRoutes({ token, state, dispatch, send, log, nowMs }: ActionDependencies): PageRoutes {
  const action = (act: PageAction['act']): PageAction => ({ token, act });
  const refused = (text: string): ReturnType<PageAction['act']> => ({ status: 409, text });
  return {
    '/actions/stop': action(() => {
      const { phase, stopping } = state();
      if (phase === 'ended') return refused('the run has already ended');
      if (stopping) return refused('the run is already stopping');
      log('asked on the page', { what: 'stop' });
      dispatch({ kind: 'stop', reason: REASON, nowMs: nowMs() });
      return { status: 200, text: 'the run stops after this step and saves a checkpoint' };
    }),
    '/actions/checkpoint': action(() => {
      if (!isTraining(state())) return refused('no step is running now; try again when training continues');
      log('asked on the page', { what: 'checkpoint' });
      const members = state().members.filter(isInGeneration);
      members.forEach(({ id }) => send(id, 'checkpointWanted', {}));
      return { status: 200, text: 'a checkpoint is saved after this step' };
    }),
    '/actions/drain': action((body) => {
      const { id = '' } = body as { readonly id?: unknown };
      const { members, settings, stopping, phase } = state();
      const member = members.find((one) => one.id === id);
      if (member === undefined) return refused('that worker has already left');
      if (member.isLeaving) return refused('that worker is already leaving');
      if (stopping || phase === 'ended') return refused('the run is stopping, with all of its workers');
      if (countRemaining(state(), member.id) < settings.minWorkers) {
        return refused(`the run needs ${workers(settings.minWorkers)}; stop it instead`);
      }
      log('asked on the page', { what: 'drain', rank: member.rank, host: member.join.host, pid: member.join.pid });
      const message = { kind: 'leaving', body: { reason: REASON } } as const;
      dispatch({ kind: 'message', id: member.id, nowMs: nowMs(), message });
      return { status: 200, text: `rank ${member.rank} leaves after this step; nothing is lost` };
    }),
  };
}
