import type { ControlBodies } from '@circlet/protocol';
import { type Decision, log, type MembershipState, send } from './state.ts';

type Join = ControlBodies['join'];

/** Returns why a worker's device contradicts the run's `--device`, or null when it fits. */
export function deviceMismatch({ settings: { device } }: MembershipState, { hardware, host }: Join): string | null {
  if (device === undefined || hardware === undefined || hardware.device === device) return null;
  return device === 'gpu'
    ? `This run was started with --device=gpu, but the worker on ${host} would compute on the CPU. Start it with --device=gpu on a host that has a GPU.`
    : `This run was started with --device=cpu, but the worker on ${host} would compute on a GPU. Start it with --device=cpu.`;
}

/**
 * Resolves `precision: auto` for workers that users start by hand: bf16 if all of them support it, and fp32 otherwise.
 * `autoRecipes` holds the recipe (training config) for each answer. When a newcomer changes the answer, the earlier
 * workers are told to join again (`leftBehind`). Once the first process group (generation) has formed, it is fixed.
 */
export function settlePrecision(state: MembershipState, newcomer: Join): Decision {
  const { settings, members, generation } = state;
  if (settings.autoRecipes === undefined || generation > 0) return { state, effects: [] };
  const joins = [...members.map(({ join }) => join), newcomer];
  const precision = joins.every(({ hardware }) => hardware?.nativeBf16 === true) ? 'bf16' : 'fp32';
  const recipe = settings.autoRecipes[precision];
  if (recipe === settings.recipe) return { state, effects: [] };
  const reason = `precision: auto is now ${precision}, because of the hardware on ${newcomer.host}`;
  return {
    state: { ...state, settings: { ...settings, recipe }, members: [] },
    effects: [
      ...members.map(({ id }) => send(id, 'leftBehind', { reason })),
      log('precision chosen', { precision, host: newcomer.host }),
    ],
  };
}
