/** The fields that `circlet chaos` reads from a JSON log line of the coordinator, which supervises the workers. */
export interface RunEvent {
  readonly event: string;
  readonly step?: number;
  readonly totalSteps?: number;
  readonly workers?: number;
  readonly generation?: number;
  readonly phase?: string;
  readonly pid?: number;
  readonly text?: string;
  readonly reason?: string;
}

/**
 * The state of a run under fault injection, as its log shows it. The pure function `afterEvent` updates it. A
 * generation is one process group, which is formed again whenever a worker joins or leaves.
 */
export interface RunView {
  /** The size of the current process group, or 0 while there is none. */
  readonly workers: number;
  readonly generation: number;
  /** The process IDs of the workers that have joined and not left, in the order of their arrival. */
  readonly members: readonly number[];
  /** The number of applied steps. */
  readonly steps: number;
  /** The number of steps that were repeated after a restart from a checkpoint. */
  readonly repeated: number;
  /** The number of abandoned process groups, each of which discarded one step in progress. */
  readonly abandoned: number;
  readonly checkpointsFailed: number;
  /** The URL of /metrics, or an empty string until it is logged. */
  readonly metrics: string;
  readonly warnings: readonly string[];
}

/** Only this many recent warnings are kept. */
const MAX_WARNINGS = 20;

export function initialView(): RunView {
  return {
    workers: 0,
    generation: 0,
    members: [],
    steps: 0,
    repeated: 0,
    abandoned: 0,
    checkpointsFailed: 0,
    metrics: '',
    warnings: [],
  };
}

export function afterEvent(view: RunView, event: RunEvent): RunView {
  const { pid = -1, workers = 0, step = 0, text = '' } = event;
  switch (event.event) {
    case 'worker joined':
      return { ...view, members: [...view.members.filter((other) => other !== pid), pid] };
    case 'worker lost':
    case 'worker left':
      return { ...view, members: view.members.filter((other) => other !== pid) };
    case 'training started':
      return { ...view, workers, generation: 1 };
    case 'generation committed':
      return { ...view, workers, generation: event.generation ?? view.generation };
    case 'coordinator took over':
      return afterTakeOver(view, event);
    case 'generation abandoned':
      return { ...view, workers: 0, abandoned: view.abandoned + 1 };
    case 'generation drained':
      // The process group ends after this step, for a planned resize, so no step is lost.
      return { ...view, workers: 0 };
    case 'step':
      return step < view.steps ? { ...view, repeated: view.repeated + 1 } : { ...view, steps: step + 1 };
    case 'checkpoint failed':
      return { ...view, checkpointsFailed: view.checkpointsFailed + 1 };
    case 'warning':
      return { ...view, warnings: [...view.warnings, text].slice(-MAX_WARNINGS) };
    case 'note':
      return { ...view, metrics: /\bmetrics at (\S+)/.exec(text)?.[1] ?? view.metrics };
    default:
      return view;
  }
}

/**
 * Updates the view when a new coordinator replaces a killed one. The killed one may have saved a decision without
 * logging it, which then shows only in its successor's first event.
 */
function afterTakeOver(view: RunView, { phase, generation = 0, workers = 0 }: RunEvent): RunView {
  if (phase === 'running') return generation > view.generation ? { ...view, generation, workers } : view;
  const hasUnloggedAbandonment = view.workers > 0 && phase !== 'draining';
  return hasUnloggedAbandonment ? afterEvent(view, { event: 'generation abandoned' }) : view;
}
