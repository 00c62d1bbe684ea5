// A device idles while its images are copied and the ranks exchange their labels. So both happen ahead of their use:
//
// 1. A step's first images are copied during the step before. With gradient accumulation, those of each further graph
//    are copied during the graph before.
// 2. The labels are all-gathered during the optimizer step before. All ranks must start that op at the same point, and
//    no rank may wait for its decoders there, so they start it only if all report that their next batch has loaded.
import { setImmediate as nextTurn } from 'node:timers/promises';
import type { Group } from '@circlet/collective';
import { numElements } from '@circlet/common';
import type { DeviceTensor, Engine } from '@circlet/tensorflow';
import { BatchShapeError } from '../errors.ts';
import { planOfGraph, type TrainingPlan } from '../plan/training-plan.ts';
import type { TrainingBatch } from '../trainer.ts';
import { imagesSpec } from './forward.ts';
import { batchesByGraph, concatenatedImages, concatenatedLabels } from './host-arrays.ts';

/** Brings the micro-batches of one step to its graphs. */
export class BatchFeed implements Disposable {
  readonly #microBatches: readonly TrainingBatch[];
  readonly #engine: Engine;
  readonly #plan: TrainingPlan;
  readonly #uploads = new Map<number, Promise<DeviceTensor>>();
  #labels: Promise<Int32Array> | undefined;

  /** Starts to copy the first graph's images. @throws BatchShapeError */
  constructor(engine: Engine, plan: TrainingPlan, microBatches: readonly TrainingBatch[]) {
    assertFitsPlan(microBatches, plan);
    this.#engine = engine;
    this.#plan = plan;
    this.#microBatches = microBatches;
    this.#startUpload(0);
  }

  isOf(microBatches: readonly TrainingBatch[]): boolean {
    if (microBatches.length !== this.#microBatches.length) return false;
    return this.#microBatches.every(
      ({ images, labels }, index) => images === microBatches[index]?.images && labels === microBatches[index].labels,
    );
  }

  /** Returns the images of a graph, which the caller must dispose, and starts to copy those of the next. */
  takeImages(index: number): Promise<DeviceTensor> {
    this.#startUpload(index);
    this.#startUpload(index + 1);
    const images = this.#uploads.get(index) as Promise<DeviceTensor>;
    this.#uploads.delete(index);
    return images;
  }

  /** Returns the labels of the global batch if a loss needs them, and otherwise this rank's. They are gathered once. */
  labels(group: Group | null, signal: AbortSignal | undefined): Promise<Int32Array> {
    if (this.#labels === undefined) {
      const { gathering, rowCounts } = this.#plan;
      const local = concatenatedLabels(this.#microBatches);
      const options = { name: 'labels', lane: 'urgent' as const, ...(signal && { signal }) };
      this.#labels =
        gathering === 'none' || group === null ? Promise.resolve(local) : group.allGather(local, rowCounts, options);
      this.#labels.catch(noop); // The step that needs them reports the failure.
    }
    return this.#labels;
  }

  #startUpload(index: number): void {
    const batches = batchesByGraph(this.#plan, this.#microBatches)[index];
    if (batches === undefined || this.#uploads.has(index)) return;
    const spec = imagesSpec(planOfGraph(this.#plan, index));
    const parts = batches.map(({ images }) => images);
    const upload =
      this.#engine.uploadAsync?.(spec, parts) ??
      Promise.resolve(this.#engine.upload(spec, concatenatedImages(batches)));
    upload.catch(noop); // The graph that needs them reports the failure.
    this.#uploads.set(index, upload);
  }

  [Symbol.dispose](): void {
    for (const upload of this.#uploads.values()) upload.then((images) => images[Symbol.dispose](), noop);
    this.#uploads.clear();
  }
}

/** Holds the feed of the next step. */
export class Prefetcher implements Disposable {
  readonly #engine: Engine;
  #awaited: Promise<readonly TrainingBatch[]> | undefined;
  #next: BatchFeed | undefined;

  constructor(engine: Engine) {
    this.#engine = engine;
  }

  /** Returns the feed of a step, which the caller must dispose, and prepares that of `upcoming` as soon as it has loaded. */
  beginStep(
    plan: TrainingPlan,
    microBatches: readonly TrainingBatch[],
    upcoming: Promise<readonly TrainingBatch[]> | undefined,
  ): BatchFeed {
    const prefetched = this.#next?.isOf(microBatches) === true ? this.#next : undefined;
    if (prefetched === undefined) this.#next?.[Symbol.dispose]();
    this.#next = undefined;
    this.#awaited = upcoming;
    const prefetch = async (next: readonly TrainingBatch[]): Promise<void> => {
      await nextTurn(); // This lets the present step start its graph first.
      if (this.#awaited !== upcoming || this.#next !== undefined) return;
      this.#next = new BatchFeed(this.#engine, plan, next);
    };
    // A batch that fails to load or does not fit is reported by its own step.
    upcoming?.then(prefetch).catch(noop);
    return prefetched ?? new BatchFeed(this.#engine, plan, microBatches);
  }

  /** The feed of the next step, if its micro-batches have loaded. */
  get next(): BatchFeed | undefined {
    return this.#next;
  }

  /** Drops what was prefetched. The prefetcher stays usable. */
  [Symbol.dispose](): void {
    this.#next?.[Symbol.dispose]();
    this.#next = undefined;
    this.#awaited = undefined;
  }
}

function noop(): void {}

function assertFitsPlan(microBatches: readonly TrainingBatch[], plan: TrainingPlan): void {
  const { microBatchSizes, rank } = plan;
  const sizes = microBatches.map(({ labels }) => labels.length).join(', ');
  if (sizes !== microBatchSizes.join(', ')) {
    const expected = plan.sizesDiffer ? microBatchSizes.join(', ') : plan.microBatchSize;
    throw new BatchShapeError(
      `rank ${rank} expected ${microBatchSizes.length} micro-batches of ${expected} images, got ${microBatches.length} (${sizes}); ask the sampler for this rank's micro-batches`,
    );
  }
  const imageShape = imagesSpec(plan).shape.slice(1);
  const valuesEach = numElements(imageShape);
  const misshapen = microBatches.find(({ images, labels }) => images.length !== labels.length * valuesEach);
  if (misshapen !== undefined) {
    const size = misshapen.labels.length;
    throw new BatchShapeError(
      `rank ${rank} expected ${size * valuesEach} values for ${size} images of the shape [${imageShape.join(', ')}], got ${misshapen.images.length}; resize the images to the model's input`,
    );
  }
}
