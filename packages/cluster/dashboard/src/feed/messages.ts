import type { ChangedRows } from './changed-rows.ts';
import type { Row, SeriesData } from './thinned-series.ts';

/**
 * The values that the dashboard gets for each step, and how each is merged when a long curve combines neighboring steps
 * (thinning). `lossLeast` and `lossMost` are the minimum and maximum loss of the merged steps. `meanPositive` and
 * `meanNegative` are the mean similarities s_p and s_n of positive and negative pairs.
 */
export const STEP_COLUMNS = {
  step: 'last',
  loss: 'mean',
  lossLeast: 'least',
  lossMost: 'most',
  learningRate: 'last',
  imagesPerSecond: 'mean',
  meanPositive: 'mean',
  meanNegative: 'mean',
} as const;
export type StepRow = Row<typeof STEP_COLUMNS>;

/** The validation metrics on held-out classes, from 0 to 1. `step` is the number of steps trained. */
export const SCORE_COLUMNS = { step: 'last', recallAt1: 'last', recallAt8: 'last', mapAtR: 'last' } as const;

/** The accuracy on each verification set, such as LFW, after a number of steps. */
export interface VerificationRow {
  readonly step: number;
  readonly accuracies: readonly { readonly name: string; readonly value: number }[];
}

/** A curve keeps about as many rows as it has pixels on the page. Beyond that, its rows are merged in pairs. */
export const MAX_STEP_ROWS = 256;
export const MAX_SCORE_ROWS = 512;

export interface RunFacts {
  /** The recipe's name. */
  readonly name: string;
  readonly description: string;
  readonly folder: string;
  readonly startedAtMs: number;
  readonly totalSteps: number;
  readonly stepsPerEpoch: number;
  /** After a resume with another batch size, the epochs are this many steps ahead of the step count. */
  readonly stepOffset?: number | undefined;
  readonly firstStep: number;
  readonly numParameters: number;
  readonly engine: string;
  /** The global batch size. */
  readonly images: number;
  /** The URL of the Prometheus metrics. */
  readonly metrics: string;
}

/** Circle loss's decision boundary: (s_n − centreNegative)² + (s_p − centrePositive)² = radius². */
export interface Boundary {
  readonly centreNegative: number;
  readonly centrePositive: number;
  readonly radius: number;
  /** The paper's O_n and O_p, toward which the loss pulls the similarities. */
  readonly optimumNegative: number;
  readonly optimumPositive: number;
}

export interface RunStatus {
  /** A run is `waiting` for workers, `preparing` while its process group forms, or `draining` before a resize. */
  readonly phase: 'waiting' | 'preparing' | 'training' | 'draining' | 'complete' | 'stopped' | 'failed';
  /** A status sentence for the user, which may be empty. */
  readonly text: string;
  /** The number of the process group, which is formed anew whenever workers join or leave. */
  readonly generation: number;
  readonly stopping: boolean;
  /** The number of steps trained so far. */
  readonly steps: number;
  readonly epoch: number;
  /** The speed of the last minute, and the time that the remaining steps take at that speed. */
  readonly imagesPerSecond?: number | null;
  readonly remainingSeconds: number;
  /** A sentence that says where the time of the last minute's steps went. It is empty before the second step. */
  readonly stepTime?: string;
  readonly lastCheckpointStep: number | null;
}

export type WorkerState = 'joining' | 'waiting' | 'training' | 'leaving' | 'lost' | 'finished';

export interface WorkerFacts {
  /** The ID of the worker's control connection. */
  readonly id: string;
  /** The rank is −1 while the worker is in no process group. */
  readonly rank: number;
  readonly host: string;
  readonly pid: number;
  readonly state: WorkerState;
  readonly step: number;
  /** The name of what the worker is doing. */
  readonly phase: string;
  /** The completed fraction of the phase, or 0 if it is unknown. */
  readonly shareDone: number;
  readonly memoryBytes: number;
  /** The device's name is empty until the worker has reported it. */
  readonly device: string;
  /** Whether the worker can leave without ending the run. */
  readonly canDrain: boolean;
}

/** The link from one rank to the next in the all-reduce ring. */
export interface EdgeFacts {
  readonly from: number;
  readonly to: number;
  /** The recent throughput, or null before the first report. */
  readonly bytesPerSecond: number | null;
  /** The fraction of time in which the link had data in flight, or 0 where that is unknown, as within a host. */
  readonly busy: number;
  /** The fraction of periodic checks at which the receiving rank was waiting for this link. */
  readonly waiting: number;
  /** Whether this link is the bottleneck of the all-reduce. */
  readonly isSlow: boolean;
}

/** An event of the run, such as a lost worker, described for the user. */
export interface RunEvent {
  /** Events are numbered from 1. */
  readonly id: number;
  readonly timeMs: number;
  readonly kind: 'good' | 'info' | 'warning' | 'failure';
  readonly text: string;
  /** The cause, or an empty string if it is unknown. */
  readonly reason: string;
  /** The remedy, or an empty string if none is needed. */
  readonly advice: string;
}

/** A mark on the curves where workers joined or left. */
export interface Marker {
  /** The number of steps trained before the change. */
  readonly step: number;
  readonly text: string;
  readonly kind: 'joined' | 'lost' | 'changed';
}

/**
 * A 2D histogram of a batch's (s_n, s_p) pairs, with `bins` × `bins` cells over [least, 1]². Rows run from the smallest
 * s_p upward, and columns from the smallest s_n. Pairs outside the range count in the edge cells.
 */
export interface PairDensity {
  readonly step: number;
  readonly pairs: number;
  /** This is `images` if images are compared with each other, or `classes` if they are compared with class weights. */
  readonly between: string;
  /** One byte for each cell, 255 · √(count / largest), in base64. */
  readonly cells: string;
  readonly bins: number;
  readonly least: number;
}
/** The page keeps at most this many of these histograms, each of another step. */
export const MAX_DENSITIES = 48;

/** One bar in the timeline of a step. */
export interface TimelineSpan {
  /** `passes` is forward plus backward, `sum` the all-reduce that outlasts them, and `apply` the optimizer step. */
  readonly kind: 'data' | 'forward' | 'backward' | 'passes' | 'sum' | 'apply' | 'bucket' | 'other';
  readonly name: string;
  /** Times count from the moment at which the first rank began the step. */
  readonly beginMs: number;
  readonly endMs: number;
}

/** The timelines of all workers for one step, on the coordinator's clock. */
export interface StepTimelineFacts {
  readonly step: number;
  readonly lengthMs: number;
  readonly rows: readonly {
    readonly rank: number;
    /** The maximum error of this rank's times. */
    readonly uncertaintyMs: number;
    readonly spans: readonly TimelineSpan[];
  }[];
}

/** Held-out queries with their nearest neighbors, whose thumbnails are in one image file. */
export interface GalleryFacts {
  readonly step: number;
  /** The URL of that file. Each of its rows has `columns` thumbnails, `tile` pixels wide: a query and its neighbors. */
  readonly sheet: string;
  readonly tile: number;
  readonly columns: number;
  readonly queries: readonly {
    readonly name: string;
    readonly neighbours: readonly { readonly name: string; readonly isRight: boolean; readonly cosine: number }[];
  }[];
}

/** The state of the run that the dashboard shows. */
export interface LiveState {
  /** The file with the token that authorizes the page's buttons. It is empty if the token for viewing does that too. */
  readonly tokenFile: string;
  readonly run: RunFacts | null;
  readonly status: RunStatus;
  readonly boundary: Boundary | null;
  readonly workers: readonly WorkerFacts[];
  readonly edges: readonly EdgeFacts[];
  readonly markers: readonly Marker[];
  readonly scores: SeriesData<typeof SCORE_COLUMNS>;
  readonly verifications: readonly VerificationRow[];
  /** The baseline Recall@1 of comparing images by their pixels, or null if it was not measured. */
  readonly rawPixels: number | null;
  /** The latest of `scores` leave out this many queries, which have no match. */
  readonly leftOutQueries: number;
  readonly timeline: StepTimelineFacts | null;
  readonly gallery: GalleryFacts | null;
}

/** These lists grow with the world size, so only their changed rows are sent. */
export type LongParts = Pick<LiveState, 'workers' | 'edges'>;

/** A JSON message from the coordinator to the page. Every connection begins with `hello`. */
export type FeedMessage =
  | {
      readonly type: 'hello';
      /** The coordinator's start time, by which a page notices that it has reconnected to another coordinator. */
      readonly sinceMs: number;
      readonly state: LiveState;
      readonly steps: SeriesData<typeof STEP_COLUMNS>;
      readonly events: readonly RunEvent[];
      readonly densities: readonly PairDensity[];
    }
  /** The parts of the state that have changed. Each is sent whole, except for the `LongParts`. */
  | {
      readonly type: 'changed';
      readonly state: Partial<Omit<LiveState, keyof LongParts>>;
      /** This type expands to `{ workers?: ChangedRows<WorkerFacts>, edges?: ChangedRows<EdgeFacts> }`. */
      readonly rows: { readonly [P in keyof LongParts]?: ChangedRows<LongParts[P][number]> };
    }
  | { readonly type: 'steps'; readonly rows: readonly StepRow[] }
  | { readonly type: 'events'; readonly events: readonly RunEvent[] }
  | { readonly type: 'density'; readonly density: PairDensity };
