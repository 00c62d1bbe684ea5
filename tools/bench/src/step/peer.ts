import { fileURLToPath } from 'node:url';
import { startLineProcess } from '../line-process.ts';
import type { Outcome } from './agreement.ts';
import { firstWeights } from './first-weights.ts';
import { nameOf } from './configuration.ts';
import type { StepOptions } from './options.ts';

/** PyTorch in a separate process, which is idle between its steps. */
export interface Peer extends AsyncDisposable {
  /** A version such as `torch 2.13.0+cpu`. */
  readonly version: string;
  /** The time from the start of the process until it was ready for its first step. */
  readonly startSeconds: number;
  /** Runs one step, and resolves to its time and the process's peak resident memory. */
  step(): Promise<PeerStep>;
}

export interface PeerStep extends Outcome {
  readonly seconds: number;
  readonly peakBytes: number;
}

/**
 * Starts peers/torch_step.py and waits until it has built its model. It rejects with Python's error output on failure.
 */
export async function startPeer(
  python: string,
  { configuration, threads, classes, peerCompile }: StepOptions,
): Promise<Peer> {
  const { network, batch, precision } = configuration;
  await using weights = await firstWeights({ configuration, classes });
  const script = fileURLToPath(new URL('../../peers/torch_step.py', import.meta.url));
  const values = { net: network, batch, precision, threads, classes, weights: weights.folder };
  const beginMs = performance.now();
  const peer = startLineProcess(`the peer at ${nameOf({ network, batch, precision })}`, python, [
    script,
    ...Object.entries(values).map(([name, value]) => `--${name}=${value}`),
    ...(peerCompile === true ? ['--compile'] : []),
  ]);
  const ready = await peer.next();
  return {
    version: String(ready['version']),
    startSeconds: (performance.now() - beginMs) / 1000,
    async step() {
      peer.send('step');
      const answer = await peer.next();
      return {
        seconds: Number(answer['seconds']),
        loss: Number(answer['loss']),
        gradientNorm: Number(answer['gradientNorm']),
        peakBytes: Number(answer['peakBytes']),
      };
    },
    [Symbol.asyncDispose]: () => peer[Symbol.asyncDispose](),
  };
}
