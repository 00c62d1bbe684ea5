// Keeps the scores behind an index's threshold up to date. They are measured again after a fixed fraction of the items
// has changed, so their cost for each added item stays that of a few searches.
// The scores are the similarities that sampled items (probes) get as queries. The target is the accepted rate of false
// identifications. The store counts its changed items in `changes`, and its writes of scores in `calibrations`.
import { calibrationAt, chooseThreshold, type Scores } from './choose-threshold.ts';
import type { Calibration, IdentifyOptions, IndexModel } from './contract.ts';
import { IndexError, IndexInputError } from './errors.ts';
import { checkedRate, checkedThreshold } from './inputs.ts';
import { runJob } from './maintenance.ts';
import type { Store, StoreState } from './store.ts';

const DEFAULT_TARGET = 0.01;
/** Scores are stale when this fraction of the items has changed, and useless at the second. */
const [STALE, USELESS] = [0.1, 1];
/** An index of fewer items than this is measured after every change, which is cheap. */
const SMALL_INDEX = 100;
/** An index of more items than this goes on answering while its stale scores are measured again. */
const LARGE_INDEX = 2000;
/** There are enough probes for about 20 false identifications at the index's target, within these bounds. */
const [MIN_PROBES, MAX_PROBES] = [2000, 100_000];

export interface Calibrator {
  current(options: IdentifyOptions): Promise<Calibration>;
  /** Measures the scores now, and stores a given target. */
  recalibrate(target: number | undefined): Promise<Calibration>;
  /** Abandons a measurement in the background. */
  stop(): Promise<void>;
}

export function calibrator(store: Store, model: IndexModel): Calibrator {
  const stopping = new AbortController();
  let scores: Scores | null = null;
  let calibrationsSeen = 0;
  let refreshing: Promise<Scores> | null = null;

  /** Measures, caches and stores the scores. A `newTarget` of null keeps the stored target. */
  async function measure({ target }: StoreState, newTarget: number | null): Promise<Scores> {
    const wanted = Math.ceil(20 / (newTarget ?? target ?? DEFAULT_TARGET));
    const numProbes = Math.min(MAX_PROBES, Math.max(MIN_PROBES, wanted));
    const { probed, ...found } = await runJob('scores', store, model, numProbes, stopping.signal);
    const measured = { ...found, numTrained: (await model.trainedLabels?.(probed))?.length ?? 0 };
    scores = measured;
    await store.writeScores(model, JSON.stringify(measured), newTarget).catch((error: unknown) => {
      // The stored scores only save other processes the work, so an index on a full or read-only disk still answers.
      if (newTarget !== null || !(error instanceof IndexError)) throw error;
    });
    return measured;
  }

  async function usableScores(state: StoreState): Promise<Scores> {
    const changedFraction = (): number => {
      if (scores === null) return Infinity;
      return (state.changes - scores.changes) / (scores.count < SMALL_INDEX ? 1 : scores.count);
    };
    // Another process may have measured the scores.
    if (state.calibrations !== calibrationsSeen) {
      const stored = JSON.parse((await store.readScores()) ?? '{}') as Partial<Scores>;
      // Scores without the field `tails` come from an earlier release, and are ignored.
      if (stored.tails !== undefined) scores = stored as Scores;
      // The counter has gone back, so a backup without scores has been restored.
      else if (state.calibrations < calibrationsSeen) scores = null;
      calibrationsSeen = state.calibrations;
    }
    while (changedFraction() > STALE) {
      refreshing ??= measure(state, null).finally(() => (refreshing = null));
      if (changedFraction() < USELESS && state.count > LARGE_INDEX) {
        // An error is ignored here, because searches report a broken store, and the next call measures again.
        refreshing.catch(() => undefined);
        break;
      }
      await refreshing;
    }
    return scores as Scores;
  }

  let last: { readonly scores: Scores; readonly key: string; readonly calibration: Calibration } | null = null;
  /** The last answer is remembered, since sorting the scores takes longer than searching a small index. */
  function calibrationOf(measured: Scores, { count, target }: StoreState, options: IdentifyOptions): Calibration {
    const { threshold, falseIdentificationRate = target ?? DEFAULT_TARGET } = options;
    const key = [count, threshold, falseIdentificationRate].join();
    if (last?.scores !== measured || last.key !== key) {
      const goal = { count, target: falseIdentificationRate, pairs: model.threshold ?? null };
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
      return calibrationOf(await usableScores(state), state, { threshold, falseIdentificationRate: rate });
    },
    async recalibrate(rate) {
      const state = await store.state();
      const measured = await measure(state, rate === undefined ? null : checkedRate(rate));
      return calibrationOf(measured, state, { falseIdentificationRate: rate });
    },
    async stop() {
      stopping.abort();
      await refreshing?.catch(() => undefined);
    },
  };
}
