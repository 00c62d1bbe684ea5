// These replace what the real worker's packages do with sockets, images and arithmetic.
import type { connectGroup } from '@circlet/collective';
import { SCORE_NAMES } from '@circlet/protocol';
import type { Recipe } from '@circlet/recipe';
import type { Trainer } from '@circlet/training';
import { simulatedGroup } from './group.ts';
import type { SimulatedProcess } from './process.ts';
import type { Ring } from './ring.ts';
import { INERT, type StandIns } from './worker-code.ts';

export interface StandInDependencies {
  readonly recipe: Recipe;
  readonly ringOf: (generation: number, size: number) => Ring;
  /** The time in which a rank embeds its share of the validation images. */
  readonly validationMs: number;
  /** Returns the validation score of the replica with this ID. */
  readonly scoreOf: (id: number) => number;
}

/** A message holds so few values that even the simulated head needs many. */
const MAX_WINDOW_VALUES = 6;
/** A validation reports its progress at this interval, and can only be interrupted then. */
const VALIDATION_BATCH_MS = 500;

interface Lanes extends Disposable {
  readonly endpoints: readonly string[];
  readonly peerTimeoutMs: number;
  readonly closed: AbortSignal;
}

export function standInsFor(process: SimulatedProcess, dependencies: StandInDependencies): StandIns {
  const { recipe, ringOf, validationMs, scoreOf } = dependencies;
  let numBindings = 0;
  const bindLanes = async (): Promise<Lanes> => {
    const closing = new AbortController();
    await process.sleep(1);
    const endpoints = [`${process.pid}:${++numBindings}`];
    return { endpoints, peerTimeoutMs: 0, closed: closing.signal, [Symbol.dispose]: () => closing.abort() };
  };
  const connect = async ({ closed }: Lanes, { generation, rank, endpoints }: Parameters<typeof connectGroup>[1]) => {
    const end = await ringOf(generation, endpoints.length).connect(rank, process, closed);
    return simulatedGroup(end, endpoints.length, generation);
  };
  const embedItems = async (
    backbone: Pick<Trainer, 'embed'>,
    _load: unknown,
    items_N: Int32Array,
    _dimension: number,
    { signal, onShare }: { readonly signal: AbortSignal; readonly onShare: (fraction: number) => void },
  ) => {
    for (let doneMs = 0; doneMs < validationMs; doneMs += VALIDATION_BATCH_MS) {
      await process.sleep(VALIDATION_BATCH_MS, signal);
      onShare(doneMs / validationMs);
    }
    return { items_N, embeddings_ND: await backbone.embed(new Uint8Array(), items_N.length) };
  };
  const scoreUnseen = (_dataset: unknown, { embeddings_ND }: { readonly embeddings_ND: Float32Array }) => {
    const scores = Object.fromEntries(SCORE_NAMES.map((name) => [name, scoreOf(embeddings_ND[0] ?? 0)]));
    return Promise.resolve({ ...scores, margins: scores, perClass: { map: { counts: [] } }, conventions: {} });
  };
  return {
    '@circlet/collective': { bindLanes, connectGroup: connect, describePlan: () => '' },
    '@circlet/collective/internal': { MAX_WINDOW_VALUES },
    '@circlet/protocol/internal': {
      listeningAddress: () => process.place,
      untilAddressChanges: () => new Promise(INERT),
      whileMissing: () => undefined,
    },
    '@circlet/common': { replaceFile: (path: string, write: (partial: string) => Promise<void>) => write(path) },
    '@circlet/data': { samplerState: () => ({}), countTrainedClasses: () => 0 },
    '@circlet/data/internal': { readsOf: INERT },
    '@circlet/inference': {
      embedItems,
      scoreUnseen,
      matchRules: () => ({ cameras: null }),
      withoutCopies: (embedded: unknown) => embedded,
      calibrateOnImages: () => null,
      pixelKeeper: () => null,
      keepForSummary: INERT,
    },
    // Writing and parsing YAML would take most of the simulation's time.
    '@circlet/recipe': { formatRecipe: () => '', parseStoredRecipe: () => recipe, parseWrittenRecipe: () => recipe },
  };
}
