import { once } from 'node:events';
import { missingThresholdHint } from '@circlet/checkpoint';
import { STOP_SIGNALS } from '@circlet/common';
import { DecoderStartError } from '@circlet/data';
import { isLoopback, pageAccess } from '@circlet/security';
import { collectDefaultMetrics } from 'prom-client';
import type { EmbedDependencies } from '../embed/embed.ts';
import type { PrecisionFlag } from '../open-model.ts';
import { openResidentModel } from '../resident-model.ts';
import { loadResidentIndex } from '../search/resident-index.ts';
import { modelEndpoints } from './endpoints.ts';
import { apiMetrics } from './instruments.ts';
import { startApiServer } from './server.ts';

/** The options of `circlet api`. */
export interface ApiOptions extends PrecisionFlag {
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
  const { maxBatch, maxQueue } = options;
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

  const metrics = apiMetrics();
  const onBatch = (numImages: number, seconds: number): void => {
    metrics.batchImages.observe(numImages);
    metrics.batchSeconds.observe(seconds);
  };
  await using model = await openResidentModel({ ...options, onBatch });
  model.found.caveats.forEach(warn);
  const { threshold, ...about } = model.info;
  if (threshold === null) print(missingThresholdHint(options.model));
  const indexOptions = { ...model, model: model.found, print, stream, outsideLinks: options.outsideLinks === true };
  using index = options.index === undefined ? null : await loadResidentIndex(options.index, indexOptions);
  // All graphs are compiled now, so that no request waits for that.
  await model.warmUp(maxBatch);
  collectDefaultMetrics({ register: metrics.registry });
  const endpoints = modelEndpoints(model, index);
  const description = { model: about, threshold, index: index === null ? null : { rows: index.rows } };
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
  print(`Serving ${about.name} at ${origin}`);
  print(`  ${curl} --data-binary @photo.jpg ${origin}/embed`);
  print(`  ${curl} -F a=@a.jpg -F b=@b.jpg ${origin}/compare`);
  if (index !== null) print(`  ${curl} --data-binary @photo.jpg '${origin}/search?k=5'`);
  await stopped;
  if (stopping.signal.reason instanceof DecoderStartError) throw stopping.signal.reason;
  print('Stopping after the accepted requests');
}
