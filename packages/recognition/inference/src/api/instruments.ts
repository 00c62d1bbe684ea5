import { setTimeout as sleep } from 'node:timers/promises';
import { Counter, Gauge, Histogram, Registry } from 'prom-client';

/** A scrape waits this long for the index. */
const COUNT_TIMEOUT_MS = 2_000;

/** The Prometheus metrics of `circlet api`. */
export interface ApiMetrics {
  readonly registry: Registry;
  readonly requests: Counter<'route' | 'status'>;
  readonly requestSeconds: Histogram<'route'>;
  readonly batchImages: Histogram;
  readonly batchSeconds: Histogram;
  readonly queuedImages: Gauge;
  readonly indexItems: Gauge;
  readonly indexThreshold: Gauge;
  readonly identifications: Counter<'result'>;
  readonly enrolmentWarnings: Counter<'kind'>;
}

/** @param countItems - Returns the number of the index's items, at each scrape. */
export function apiMetrics(countItems = (): Promise<number> => Promise.resolve(0)): ApiMetrics {
  const registry = new Registry();
  const registers = [registry];
  const buckets = [0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30];
  return {
    registry,
    requests: new Counter({
      name: 'circlet_api_requests_total',
      help: 'Requests by route and HTTP status. The route is "other" if the access rules refused it, and the status is 499 if the client left.',
      labelNames: ['route', 'status'],
      registers,
    }),
    requestSeconds: new Histogram({
      name: 'circlet_api_request_seconds',
      help: "Time from a successful request's headers to its response.",
      labelNames: ['route'],
      buckets,
      registers,
    }),
    batchImages: new Histogram({
      name: 'circlet_api_batch_images',
      help: 'Images in each forward pass. Its sum counts all embedded images.',
      buckets: [1, 2, 4, 8, 16, 32, 64],
      registers,
    }),
    batchSeconds: new Histogram({
      name: 'circlet_api_batch_seconds',
      help: 'Time of each forward pass.',
      buckets,
      registers,
    }),
    queuedImages: new Gauge({
      name: 'circlet_api_queued_images',
      help: 'Images that are being received, decoded or embedded. At --max-queue, requests are refused.',
      registers,
    }),
    indexItems: new Gauge({
      name: 'circlet_api_index_items',
      help: 'Items in the index. It is NaN while the index does not answer.',
      registers,
      async collect() {
        this.set(await Promise.race([countItems().catch(() => NaN), sleep(COUNT_TIMEOUT_MS, NaN, { ref: false })]));
      },
    }),
    indexThreshold: new Gauge({
      name: 'circlet_api_index_threshold',
      help: 'Calibrated threshold of the last identification that chose neither a threshold nor a rate.',
      registers,
    }),
    identifications: new Counter({
      name: 'circlet_api_identifications_total',
      help: 'Answers of /identify for an image, face or box, by result: named, unknown or no_face.',
      labelNames: ['result'],
      registers,
    }),
    enrolmentWarnings: new Counter({
      name: 'circlet_api_enrolment_warnings_total',
      help: 'Warnings about enrolled items, by kind.',
      labelNames: ['kind'],
      registers,
    }),
  };
}
