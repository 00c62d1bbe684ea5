// Reads the choices that the user has made with `--set`, which the automatic recipe must keep.
import { UsageError } from '@circlet/common';
import type { HoldOutRule } from '@circlet/data';
import type { KeyValues } from '../../cluster/settings/recipe-overrides.ts';
import { type Mode, MODES, type Situation } from './situation.ts';

/** `model.linearProbe` sets the mode too, as the learning rate and augmentation depend on it. @throws UsageError */
export function modeOf(mode: string | undefined, overrides: KeyValues): Mode | undefined {
  const named = MODES.find((name) => name === mode);
  if (named === undefined && mode !== undefined) {
    throw new UsageError(`--mode: expected one of ${MODES.join(', ')}, got '${mode}'`);
  }
  const isProbe = overrides['model.linearProbe'];
  if (isProbe === true) return 'probe';
  return isProbe === false && named !== 'quick' ? 'fine-tune' : named;
}

export function framingOf(overrides: KeyValues): Situation['fixed']['framing'] {
  const fit = (['fill', 'cover'] as const).find((name) => name === overrides['data.resize.fit']);
  const cropFraction = positive(overrides['data.resize.cropFraction']);
  return { ...(fit !== undefined && { fit }), ...(cropFraction !== undefined && { cropFraction }) };
}

/** Returns the overrides of the validation split: every `unseenEvery`-th class, folder or image is held out. */
export function holdOutRuleOf(overrides: KeyValues): Partial<HoldOutRule> {
  const unseenEvery = Number(overrides['data.unseenEvery']);
  const unseenBy = (['class', 'name', 'folder', 'image'] as const).find((name) => name === overrides['data.unseenBy']);
  return {
    ...(Number.isInteger(unseenEvery) && (unseenEvery === 0 || unseenEvery >= 2) && { unseenEvery }),
    ...(unseenBy !== undefined && { unseenBy }),
  };
}

export function positive(override: unknown): number | undefined {
  const value = Number(override);
  return value > 0 && value < Infinity ? value : undefined;
}
