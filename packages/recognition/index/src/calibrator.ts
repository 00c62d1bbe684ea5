// Provides the similarity threshold from which an index names a query. It takes two steps, and both are cached:
//
// 1. A sample of the index's own items (probes) is run as queries. Their similarities are the scores. This takes
//    thousands of searches, so the scores are shared through the store, and reused until enough items have changed.
// 2. The threshold is chosen from the scores for a target: the fraction of unknown queries that may get a label.
//
// The first step runs in the background, while queries use the last scores, or else those of a few probes.
import { calibrationAt, chooseThreshold, type Scores } from './choose-threshold.ts';
import type { Calibration, IdentifyOptions, IndexModel } from './contract.ts';
import { IndexError, IndexInputError } from './errors.ts';
import { checkedRate, checkedThreshold } from './inputs.ts';
import { runJob } from './maintenance.ts';
import { measureScores } from './measure-scores.ts';
import type { Store, StoreState } from './store.ts';

const DEFAULT_TARGET = 0.01;
/** Scores are stale once more than this fraction of the items has changed. */
const STALE_FRACTION = 0.1;
/** An index of fewer items than this is measured after every change, which is cheap. */
const SMALL_INDEX = 100;
/** For an index of more items than this, even a command accepts stale scores. */
const LARGE_INDEX = 2000;
/** There are enough probes for about 20 false identifications at the index's target, within these bounds. */
const [MIN_PROBES, MAX_PROBES] = [2000, 100_000];
/** Without usable scores, this many probes give a first estimate. */
const FEW_PROBES = 40;
const ESTIMATE_WARNING = `The index is being calibrated. Until then, its threshold is estimated from ${FEW_PROBES} items.`;

export interface Calibrator {
  /** Returns the threshold and its error rates. Missing or stale scores are measured again in the background. */
  current(options: IdentifyOptions): Promise<Calibration>;
  /** Waits for a measurement that is due, so that the answers of a command do not depend on timing. */
  settle(): Promise<void>;
  /** Measures the scores now, and stores a given target. */
  recalibrate(target: number | undefined): Promise<Calibration>;
  /** Abandons a measurement in the background, unless a query has had to do without it. */
  stop(): Promise<void>;
}

export function calibrator(store: Store, model: IndexModel): Calibrator {
  const cache = new ScoreCache(store, model);
  let last: { readonly scores: Scores; readonly key: string; readonly calibration: Calibration } | null = null;
  /** The last answer is remembered, since sorting the scores takes longer than searching a small index. */
  function calibrationOf(measured: Scores, { count, target }: StoreState, options: IdentifyOptions): Calibration {
    const { threshold, falseIdentificationRate = target ?? DEFAULT_TARGET } = options;
    const key = [count, threshold, falseIdentificationRate].join();
    if (last?.scores !== measured || last.key !== key) {
      // An index that is too small to calibrate on falls back on the model's own threshold for pairs of images.
      const { threshold: pairs = null, publishedThreshold: published } = model;
      const goal = { count, target: falseIdentificationRate, pairs, published };
      const calibration =
        threshold === undefined ? chooseThreshold(measured, goal) : calibrationAt(measured, count, threshold, 'given');
      last = { scores: measured, key, calibration };
    }
    return structuredClone(last.calibration);
  }

  return {
    async current({ threshold, falseIdentificationRate: rate }) {
      if (threshold !== undefined && rate !== undefined) {
        throw new IndexInputError('Both a threshold and a false identification rate were given. Give one of them.');
      }
      if (threshold !== undefined) checkedThreshold(threshold);
      if (rate !== undefined) checkedRate(rate);
      const state = await store.state();
      const options = { threshold, falseIdentificationRate: rate };
      const measured = await cache.get(state, /* waits */ state.count < SMALL_INDEX && threshold === undefined);
      if (measured !== null) return calibrationOf(measured, state, options);
      if (threshold !== undefined) {
        return { threshold, basis: 'given', falseIdentificationRate: null, missRate: null, warnings: [], doubts: [] };
      }
      const estimated = calibrationOf(await cache.estimate(state), state, options);
      return { ...estimated, warnings: [ESTIMATE_WARNING, ...estimated.warnings] };
    },
    async settle() {
      const state = await store.state();
      if ((await cache.get(state, /* waits */ state.count <= LARGE_INDEX)) === null) await cache.get(state, true);
    },
    async recalibrate(rate) {
      const state = await store.state();
      const measured = await cache.measure(state, rate === undefined ? null : checkedRate(rate));
      return calibrationOf(measured, state, { falseIdentificationRate: rate });
    },
    stop: () => cache.stop(),
  };
}

class ScoreCache {
  readonly #store: Store;
  readonly #model: IndexModel;
  readonly #stopping = new AbortController();
  #scores: Scores | null = null;
  /** The version of the stored scores that was last read. The store increments it with each write. */
  #version = 0;
  /** The running measurement, which concurrent calls share. */
  #refreshing: Promise<Scores> | null = null;
  #estimate: Promise<Scores> | null = null;
  /** Whether a query has used an estimate since the last measurement. */
  #isOverdue = false;

  constructor(store: Store, model: IndexModel) {
    this.#store = store;
    this.#model = model;
  }

  /** Begins a measurement unless the scores are fresh. Without waiting for it, the result is null if none are usable. */
  async get(state: StoreState, waits: boolean): Promise<Scores | null> {
    const storedVersion = state.calibrations;
    if (storedVersion !== this.#version) this.#load(await this.#store.readScores(), storedVersion);
    // This loops because a measurement that another call began may be stale by the time it ends.
    while (freshnessOf(this.#scores, state) !== 'fresh') {
      this.#refreshing ??= this.measure(state, null).finally(() => (this.#refreshing = null));
      if (!waits) {
        // An error is ignored here, because searches report a broken store, and the next call measures again.
        this.#refreshing.catch(() => undefined);
        break;
      }
      await this.#refreshing;
    }
    return freshnessOf(this.#scores, state) === 'unusable' ? null : this.#scores;
  }

  /** Returns the scores of a few probes, which concurrent calls share. */
  async estimate(state: StoreState): Promise<Scores> {
    this.#isOverdue = true;
    const known = this.#estimate;
    const scores = (await known?.catch(() => null)) ?? null;
    if (this.#estimate === known && freshnessOf(scores, state) === 'unusable') {
      // So few probes cannot tell a mistake from a look-alike.
      const unknown = { numTrained: 0, suspects: [], numMisfiled: 0, numUnverified: 0 };
      this.#estimate = measureScores(this.#store, this.#model, FEW_PROBES).then((few) => ({ ...few, ...unknown }));
    }
    return await (this.#estimate as Promise<Scores>);
  }

  #load(json: string | null, version: number): void {
    const stored = JSON.parse(json ?? '{}') as Partial<Scores>;
    const hasCurrentFormat = stored.tails !== undefined; // Earlier releases stored no fit of the highest scores.
    const isRestoredBackup = version < this.#version; // Otherwise the version only grows.
    if (hasCurrentFormat) this.#scores = stored as Scores;
    else if (isRestoredBackup) this.#scores = null;
    this.#version = version;
  }

  /** Measures, caches and stores the scores. A `newTarget` of null keeps the stored target. */
  async measure({ target }: StoreState, newTarget: number | null): Promise<Scores> {
    const [store, model] = [this.#store, this.#model];
    const probesFor20Errors = Math.ceil(20 / (newTarget ?? target ?? DEFAULT_TARGET));
    const numProbes = Math.min(MAX_PROBES, Math.max(MIN_PROBES, probesFor20Errors));
    const { probed: probedItems, ...found } = await runJob('scores', store, model, numProbes, this.#stopping.signal);
    // Labels that the model was trained on are counted, because they make the error rates optimistic.
    const trainedLabels = (await model.trainedLabels?.(probedItems)) ?? [];
    const measured = { ...found, numTrained: trainedLabels.length };
    this.#scores = measured;
    this.#isOverdue = false;
    await store.writeScores(model, JSON.stringify(measured), newTarget).catch((error: unknown) => {
      // The stored scores are only a cache, so a full or read-only disk matters only if a new target must be saved.
      if (newTarget !== null || !(error instanceof IndexError)) throw error;
    });
    return measured;
  }

  async stop(): Promise<void> {
    // A program that opens, queries and closes would otherwise never get more than the estimate.
    if (!this.#isOverdue) this.#stopping.abort();
    await this.#refreshing?.catch(() => undefined);
  }
}

/** `changes` is the store's running total of changed items. Scores hold a snapshot of it and of the item `count`. */
function freshnessOf(scores: Scores | null, state: StoreState): 'fresh' | 'stale' | 'unusable' {
  if (scores === null) return 'unusable';
  const numChanged = state.changes - scores.changes;
  if (scores.count < SMALL_INDEX) return numChanged > 0 ? 'unusable' : 'fresh';
  if (numChanged >= scores.count) return 'unusable';
  return numChanged / scores.count > STALE_FRACTION ? 'stale' : 'fresh';
}
