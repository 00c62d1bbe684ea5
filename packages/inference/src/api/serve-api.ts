import { once } from 'node:events';
import { missingThresholdHint, readModelThreshold } from '@circlet/checkpoint';
import { STOP_SIGNALS } from '@circlet/common';
import { bytesDecoder, DecoderStartError } from '@circlet/data';
import { isLoopback, pageAccess } from '@circlet/security';
import { locateTensorflow } from '@circlet/tensorflow';
import { decodersThatFit, usableCores, usableMemoryBytes } from '@circlet/tensorflow/hardware';
import { shapeOf } from '@circlet/training/loader';
import { collectDefaultMetrics } from 'prom-client';
import { findModel, loadModel, modelHash, readEmbeddingTensors } from '../open-model.ts';
import type { EmbedDependencies } from '../embed/embed.ts';
import { loadResidentIndex } from '../search/resident-index.ts';
import { modelEndpoints } from './endpoints.ts';
import { apiMetrics } from './instruments.ts';
import { startApiServer } from './server.ts';

/** The options of `circlet api`. */
export interface ApiOptions {
  readonly model: string;
  /** The embeddings file or the images that `/search` searches. */
  readonly index?: string;
  /** Whether symbolic links in the index's folder of images may lead out of it. */
  readonly outsideLinks?: boolean;
  readonly host: string;
  readonly port: number;
  readonly tokenFile?: string;
  readonly cert?: string;
  readonly key?: string;
  readonly maxBatch: number;
  /** The most images in work at once. Further requests are refused. */
  readonly maxQueue: number;
  /** The largest request body, in MiB. */
  readonly maxBody: number;
  /** The time in which a request body must arrive, in seconds. */
  readonly bodyTimeout: number;
  readonly threads?: number;
}

/** Serves a model until SIGTERM, SIGINT or SIGHUP. @throws PortInUseError, DecoderStartError, and the errors of the model and the index */
export async function serveApi(options: ApiOptions, { print, stream }: EmbedDependencies): Promise<void> {
  const warn = (line: string): void => void stream.write(`${line}\n`);
  const { threads, maxBatch, maxQueue } = options;
  const limits = { maxQueue, maxBodyBytes: 2 ** 20 * options.maxBody, bodyTimeoutMs: 1_000 * options.bodyTimeout };
  const { host, tokenFile, cert, key } = options;
  // The API shares its token and TLS rules with the metrics pages, whose option names `pageAccess` expects.
  const accessFlags = { metricsHost: host, metricsTokenFile: tokenFile, metricsCert: cert, metricsKey: key };
  const access = pageAccess(accessFlags, options.port, { prefix: '--', readers: 'clients' });
  if (!isLoopback(access.host) && access.tls === null) {
    warn(
      `The API on ${access.host} has no TLS, so its token and the images travel in the clear. Give --cert and --key.`,
    );
  }

  const model = findModel(options.model);
  const { recipe } = model;
  const [shape, dimension] = [shapeOf(recipe), recipe.model.embeddingDimension];
  const threshold = readModelThreshold(model.path);
  if (threshold === null) print(missingThresholdHint(options.model));
  const tensors = await readEmbeddingTensors(model.path);
  await using trainer = await loadModel(model, tensors, { directory: locateTensorflow().directory, threads });
  const indexOptions = { model, tensors, trainer, print, stream, outsideLinks: options.outsideLinks === true };
  using index = options.index === undefined ? null : await loadResidentIndex(options.index, indexOptions);
  const processes = decodersThatFit({ cores: usableCores(), memoryBytes: usableMemoryBytes() });
  await using decoder = bytesDecoder({ shape, resize: recipe.data.resize, processes });

  // Each batch size is a compiled graph. All are compiled now, so that no request waits for that.
  const batchSizes = [maxBatch, ...[4, 1].filter((size) => size < maxBatch)];
  for (const size of batchSizes) {
    await trainer.embed(new Uint8Array(size * shape.height * shape.width * shape.channels), size, size);
  }
  const metrics = apiMetrics();
  collectDefaultMetrics({ register: metrics.registry });
  const endpoints = modelEndpoints({ trainer, decoder, shape, dimension, threshold, index, batchSizes }, metrics);
  const description = {
    model: { name: recipe.name, sha256: modelHash(recipe, tensors), inputShape: recipe.model.inputShape, dimension },
    threshold,
    index: index === null ? null : { rows: index.rows },
  };
  const stopping = new AbortController();
  const stopped = once(stopping.signal, 'abort');
  const onFailure = (error: unknown): void => {
    // Without decoders every request would fail while /health says ok, so the server exits and its supervisor can restart it.
    if (error instanceof DecoderStartError) stopping.abort(error);
    else warn((error as Error).stack ?? String(error));
  };
  // The listeners stay, because a terminal's Ctrl-C arrives twice: directly, and through the parent process.
  for (const name of STOP_SIGNALS) process.on(name, () => stopping.abort());
  await using server = await startApiServer(endpoints, { ...limits, access, description, metrics, onFailure });
  const { origin } = server;
  const curl = access.token === null ? 'curl' : `curl -H "Authorization: Bearer $(cat ${tokenFile})"`;
  print(`Serving ${recipe.name} at ${origin}`);
  print(`  ${curl} --data-binary @photo.jpg ${origin}/embed`);
  print(`  ${curl} -F a=@a.jpg -F b=@b.jpg ${origin}/compare`);
  if (index !== null) print(`  ${curl} --data-binary @photo.jpg '${origin}/search?k=5'`);
  await stopped;
  if (stopping.signal.reason instanceof DecoderStartError) throw stopping.signal.reason;
  print('Stopping after the accepted requests');
}
