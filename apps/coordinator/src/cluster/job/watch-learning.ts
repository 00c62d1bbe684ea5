import type { ControlBodies } from '@circlet/protocol';
import { collapseDetector, noGradientDetector, type SymptomWarnings } from '../health/symptoms.ts';
import { COLLAPSE_ADVICE, NO_GRADIENT_ADVICE } from '../output/event-text.ts';
import type { Reporter } from '../output/reporter.ts';
import type { RunDirectory } from '../run-folder/run-directory.ts';
import type { CoordinatorMetrics } from '../telemetry/metrics.ts';

/** Warns of a run that cannot learn, in the log, the events and the metrics. */
export interface LearningWatch {
  step(progress: ControlBodies['progress']): void;
  /** The warnings that still hold, which the closing lines repeat. */
  readonly warnings: SymptomWarnings;
}

/** @param earlier - After a failover, the previous coordinator's warnings. */
export function watchLearning(
  reporter: Pick<Reporter, 'note' | 'warn'>,
  metrics: Pick<CoordinatorMetrics, 'collapsed'>,
  directory: Pick<RunDirectory, 'log'>,
  earlier: SymptomWarnings = {},
): LearningWatch {
  const detectCollapse = collapseDetector('collapse' in earlier);
  const detectNoGradient = noGradientDetector('noGradient' in earlier);
  const warnings = { ...earlier };
  if ('collapse' in earlier) metrics.collapsed(true);
  const warn = (symptom: keyof SymptomWarnings, text: string): void => {
    warnings[symptom] = text;
    reporter.warn(text);
  };
  const retract = (symptom: keyof SymptomWarnings, text: string): void => {
    delete warnings[symptom];
    reporter.note(text);
  };
  return {
    step(progress) {
      const step = progress.step + 1;
      const collapse = detectCollapse(progress);
      if (collapse !== null) {
        const { isPresent, reason } = collapse;
        metrics.collapsed(isPresent);
        directory.log(isPresent ? 'embeddings collapsed' : 'embeddings recovered', { step, reason });
        if (isPresent) warn('collapse', `the embeddings have collapsed at step ${step}: ${reason}. ${COLLAPSE_ADVICE}`);
        else retract('collapse', `The embeddings have recovered at step ${step}: ${reason}.`);
      }
      const noGradient = detectNoGradient(progress);
      if (noGradient !== null) {
        const { isPresent, reason } = noGradient;
        directory.log(isPresent ? 'no gradient' : 'gradient appeared', { step, reason });
        if (isPresent) warn('noGradient', `the model learns nothing: ${reason}. ${NO_GRADIENT_ADVICE}`);
        else retract('noGradient', `Step ${step} has a gradient: ${reason}.`);
      }
    },
    warnings,
  };
}
