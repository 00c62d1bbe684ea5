import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { onStopSignals } from '@circlet/common';
import { withSourceStack } from '@circlet/common/internal';
import { HAS_PROC } from '@circlet/common/system';
import { colourFile } from '@circlet/dashboard';
import { DecoderStartError } from '@circlet/data';
import { recognitionPage } from '@circlet/api-page';
import { curatorOf } from '@circlet/index/internal';
import { allowedOrigins, isLoopback, pageAccess, readOnlyToken } from '@circlet/security';
import { pageToken } from '@circlet/security/internal';
import { collectDefaultMetrics } from 'prom-client';
import type { EmbedDependencies } from '../embed/embed.ts';
import type { PrecisionFlag } from '../open-model.ts';
import { openResidentModel } from '../resident-model.ts';
import { modelEndpoints } from './endpoints.ts';
import { indexEndpoints } from './index-endpoints.ts';
import { apiMetrics } from './instruments.ts';
import { isEditable, openServedIndex, storedModelHash } from './served-index.ts';
import { startApiServer } from './server.ts';
import { thumbnails } from './thumbnails.ts';

/** The options of `circlet api`. */
export interface ApiOptions extends PrecisionFlag {
  readonly model: string;
  /** An index, or an embeddings file or images, which can only be searched. */
  readonly index?: string;
  /** Whether symbolic links in the index's folder of images may lead out of it. */
  readonly outsideLinks?: boolean;
  /** The level of that folder's subfolders that is the class. */
  readonly classLevel?: string;
  readonly minFaceSize?: number;
  readonly host: string;
  readonly port: number;
  readonly tokenFile?: string;
  readonly readTokenFile?: string;
  readonly cert?: string;
  readonly key?: string;
  readonly allowOrigin?: readonly string[];
  readonly allowWriteOrigin?: readonly string[];
  readonly maxBatch: number;
  /** The most images in work at once. Further requests are refused. */
  readonly maxQueue: number;
  /** The largest request body, in MiB. */
  readonly maxBody: number;
  /** The time in which a request body must arrive, in seconds. */
  readonly bodyTimeout: number;
  readonly threads?: number;
}

/** Serves a model until a stop signal. @throws PortInUseError, DecoderStartError, and the errors of the model and the index */
export async function serveApi(options: ApiOptions, { print, stream }: EmbedDependencies): Promise<void> {
  const warn = (line: string): void => void stream.write(`${line}\n`);
  const { maxBatch, maxQueue } = options;
  const limits = { maxQueue, maxBodyBytes: 2 ** 20 * options.maxBody, bodyTimeoutMs: 1_000 * options.bodyTimeout };
  const { host, tokenFile, cert, key } = options;
  // The API shares its token and TLS rules with the metrics pages, whose option names `pageAccess` expects.
  const accessFlags = { metricsHost: host, metricsTokenFile: tokenFile, metricsCert: cert, metricsKey: key };
  // The last argument words its errors: the flags start with `--`, and those who connect are called clients.
  const access = pageAccess(accessFlags, options.port, { prefix: '--', readers: 'clients' });
  const readToken = options.readTokenFile === undefined ? undefined : readOnlyToken(options.readTokenFile, access);
  const origins = allowedOrigins(options, access.token);
  const homePage = recognitionPage(readFileSync(colourFile, 'utf8')); // The file is the dashboard's CSS colour theme.
  if (!isLoopback(access.host) && access.tls === null) {
    warn(
      `The API on ${access.host} has no TLS, so its token and the images travel in the clear. Give --cert and --key.`,
    );
  }

  // `index` is opened below, before any scrape can call this function.
  const metrics = apiMetrics(async (): Promise<number> => (await index?.count()) ?? 0);
  const onBatch = (numImages: number, seconds: number): void => {
    metrics.batchImages.observe(numImages);
    metrics.batchSeconds.observe(seconds);
  };
  await using model = await openResidentModel({
    ...options,
    onBatch,
    storedHash: await storedModelHash(options.index),
  });
  model.found.caveats.forEach(warn);
  const { name, sha256, inputShape, dimension, faces, threshold } = model.info;
  const indexOptions = { print, stream, outsideLinks: options.outsideLinks === true, classLevel: options.classLevel };
  await using index = options.index === undefined ? null : await openServedIndex(options.index, model, indexOptions);
  // An index calibrates a threshold of its own.
  if ((threshold ?? model.info.publishedThreshold) === undefined && !isEditable(index)) print(model.thresholdHint);
  // All graphs are compiled now, so that no request waits for that.
  await model.warmUp(maxBatch);
  // The index is calibrated, and the first identification loads its vectors, which no request should wait for either.
  if (isEditable(index)) await curatorOf(index).thresholds.settle();
  const warmUpAnswer = isEditable(index)
    ? await index.identify(new Float32Array(dimension).fill(1), { k: 1 })
    : undefined;
  if (warmUpAnswer !== undefined) metrics.indexThreshold.set(warmUpAnswer.threshold);
  collectDefaultMetrics({ register: metrics.registry });
  await using pictures = thumbnails();
  const endpoints = [...modelEndpoints(model), ...indexEndpoints(model, index, pictures, metrics)];
  const describe = async (hasReadToken: boolean): Promise<object> => ({
    model: { name, sha256, inputShape, dimension, faces },
    threshold,
    index: index && {
      rows: await index.count(),
      editable: isEditable(index) && !hasReadToken,
      ...(isEditable(index) && hasReadToken && { readOnlyToken: true }),
    },
  });
  const stopping = new AbortController();
  const stopped = once(stopping.signal, 'abort');
  const onFailure = (error: unknown): void => {
    // Without decoders every request would fail while /health says ok, so the server exits and its supervisor can restart it.
    if (error instanceof DecoderStartError) stopping.abort(error);
    else warn(withSourceStack(error as Error).stack ?? String(error));
  };
  // The listeners stay, because a terminal's Ctrl-C arrives twice: directly, and through the parent process.
  onStopSignals(() => stopping.abort());
  using owner = pageToken(access, warn);
  await using server = await startApiServer(endpoints, {
    ...limits,
    access,
    owner,
    readToken,
    origins,
    describe,
    pingIndex: async () => index?.count(),
    homePage,
    metrics,
    onFailure,
  });
  const { origin } = server;
  // Linux tells the server which user has connected, so there its owner needs no token.
  const needsToken = access.token !== null || !HAS_PROC;
  const curl = needsToken ? `curl -H "Authorization: Bearer $(cat '${tokenFile ?? owner.file}')"` : 'curl';
  print(`Serving ${name} at ${origin}`);
  print(`  ${curl} --data-binary @photo.jpg ${origin}/embed`);
  print(`  ${curl} -F a=@a.jpg -F b=@b.jpg ${origin}/compare`);
  if (index !== null) print(`  ${curl} --data-binary @photo.jpg '${origin}/search?k=5'`);
  if (isEditable(index)) {
    print(`  ${curl} -F image=@photo.jpg -F label=blue-mug ${origin}/items`);
    print(`  ${curl} --data-binary @photo.jpg ${origin}/identify`);
    print('Open that address in a browser to identify and enrol photos. /openapi.json describes every route.');
  }
  await stopped;
  if (stopping.signal.reason instanceof DecoderStartError) throw stopping.signal.reason;
  print('Stopping after the accepted requests');
}
