import { CircletError, readable } from '@circlet/common';
import type { ControlBodies } from '@circlet/protocol';
import type { Recipe } from '@circlet/recipe';
import { cudaFacts, type Runtime, XlaError } from '@circlet/tensorflow';
import { runNvidiaSmi, selectedDevice } from '@circlet/tensorflow/hardware';

/** XLA's messages can quote a whole program. */
const MAX_REASON_LENGTH = 1_500;

/** XLA has failed, and the user had not asked for it. The coordinator may turn it off for the run. */
export class DefaultXlaError extends CircletError {
  readonly code = 'CIRCLET_TENSORFLOW_OPERATION';
  readonly platform: string;
  /** The message without its remedy. */
  readonly reason: string;

  constructor(message: string, reason: string, platform: string) {
    super(message);
    this.platform = platform;
    this.reason = readable(reason.replaceAll(/\s+/g, ' '), MAX_REASON_LENGTH);
  }
}

/** Proposes a run without XLA, if this worker uses XLA only by default. */
export interface XlaFallback {
  /** @throws DefaultXlaError if the resumed run has seen XLA fail on this worker's platform */
  assertNoKnownFailure(): Promise<void>;
  /** Throws an error of training again, as a `DefaultXlaError` if it is one. */
  rethrow(this: void, error: unknown): Promise<never>;
}

/** @param gpuRuntime - It is null for a worker without a GPU. */
export function xlaFallback(
  gpuRuntime: Runtime | null,
  { xla, deterministic }: Recipe,
  { withoutXla = false, xlaFailedOn = '' }: ControlBodies['welcome'],
): XlaFallback {
  const isDefault = gpuRuntime !== null && xla === undefined && !deterministic && !withoutXla;
  return {
    async assertNoKnownFailure() {
      if (!isDefault || xlaFailedOn === '' || xlaFailedOn !== (await describePlatform(gpuRuntime))) return;
      const reason = `XLA has failed before on ${xlaFailedOn}`;
      throw new DefaultXlaError(`${reason}. Train without it by adding --set=xla=false.`, reason, xlaFailedOn);
    },
    async rethrow(error) {
      if (!isDefault || !(error instanceof XlaError)) throw error;
      throw new DefaultXlaError(error.message, error.reason, await describePlatform(gpuRuntime));
    },
  };
}

/** Names what decides whether XLA works. Its flags name the CUDA compiler, and the library path can replace any library. */
async function describePlatform({ version }: Runtime): Promise<string> {
  const { driverCuda, cudnn } = cudaFacts();
  const query = [`--id=${selectedDevice()?.gpu?.board.index}`, '--query-gpu=driver_version', '--format=csv,noheader'];
  const [driver = ''] = (await runNvidiaSmi(query, process.env, {}).catch(() => 'unknown')).split('\n');
  const variables = ['XLA_FLAGS', 'LD_LIBRARY_PATH'].map((name) => `${name}=${process.env[name] ?? ''}`);
  const libraries = `CUDA ${driverCuda}, TensorFlow ${version}, cuDNN ${cudnn}`;
  return [selectedDevice()?.gpu?.name, `driver ${driver.trim()}`, libraries, ...variables].join(', ');
}
