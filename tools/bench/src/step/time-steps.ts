import { locateRuntime, startRuntime, tensorflowEngine } from '@circlet/tensorflow';
import { type FirstSteps, median, type Pair, row, type Summary, summarise } from '../report.ts';
import { assertAgreement } from './agreement.ts';
import { nameOf, type StepConfiguration } from './configuration.ts';
import type { StepOptions } from './options.ts';
import { startPeer } from './peer.ts';
import { trainingStep, WARM_UP_STEPS } from './training-step.ts';

/** The result of one configuration, which is also the last line of `--json`. */
export interface StepReport extends StepConfiguration, Summary, FirstSteps {
  readonly threads: number;
  readonly classes: number;
  /** The peak resident memory of the training process. */
  readonly peakMegabytes: number;
  readonly peerPeakMegabytes: number | null;
  /** The fraction of a step in which the event loop was busy with JavaScript or blocking native calls. */
  readonly javascriptShare: number;
  readonly versions: { readonly node: string; readonly tensorflow: string; readonly peer: string | null };
}

/** Times Circlet's steps in this process and PyTorch's in alternation, and prints each pair. */
export async function timeSteps(options: StepOptions): Promise<StepReport> {
  const { configuration, threads, classes } = options;
  process.env['CUDA_VISIBLE_DEVICES'] = '';
  const { directory } = locateRuntime();
  const runtime = startRuntime({ directory, intraOpThreads: threads, interOpThreads: Math.max(2, threads) });
  await using engine = tensorflowEngine(runtime);
  const startSeconds = performance.now() / 1000;
  await using peer = options.peerPython === null ? null : await startPeer(options.peerPython, options);
  console.log(
    `${nameOf(configuration)}, ${threads} threads: ${engine.description}${peer === null ? '' : ` beside ${peer.version}`}, whole steps in turn, in seconds`,
  );
  const buildsMs = performance.now();
  await using step = trainingStep(engine, configuration, classes);
  const first = await step.run();
  const firstStepSeconds = startSeconds + (performance.now() - buildsMs) / 1000;
  const peerFirst = await peer?.step();
  // Only the first step is compared, because rounding errors grow quickly in an untrained network.
  if (peerFirst !== undefined) assertAgreement(configuration, first, peerFirst);
  for (let index = 1; index < WARM_UP_STEPS; index++) {
    await step.run();
    await peer?.step();
  }
  console.log('pair               circlet      peer     ratio');
  const pairs: Pair[] = [];
  const busyShares: number[] = [];
  let peerPeakBytes: number | null = null;
  for (let index = 0; index < options.pairs; index++) {
    const loopBefore = performance.eventLoopUtilization();
    const start = performance.now();
    const { loss } = await step.run();
    const seconds = (performance.now() - start) / 1000;
    busyShares.push(performance.eventLoopUtilization(loopBefore).utilization);
    if (!Number.isFinite(loss)) {
      throw new Error(`the loss became ${loss} at pair ${index}: the figures would mean nothing`);
    }
    const answer = (await peer?.step()) ?? null;
    const peerSeconds = answer?.seconds ?? null;
    peerPeakBytes = answer?.peakBytes ?? null;
    pairs.push({ seconds, peerSeconds });
    console.log(row(index, [seconds, peerSeconds, peerSeconds === null ? null : peerSeconds / seconds]));
  }
  return {
    ...configuration,
    threads,
    classes,
    ...summarise(pairs),
    firstStepSeconds,
    peerFirstStepSeconds: peer === null || peerFirst === undefined ? null : peer.startSeconds + peerFirst.seconds,
    peakMegabytes: process.resourceUsage().maxRSS / 1024,
    peerPeakMegabytes: peerPeakBytes === null ? null : peerPeakBytes / 2 ** 20,
    javascriptShare: median(busyShares),
    versions: { node: process.version, tensorflow: engine.description, peer: peer?.version ?? null },
  };
}
