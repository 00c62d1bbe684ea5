import { createServer } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { DeviceError } from '../errors.ts';
import type { Gpu } from './nvidia-smi.ts';

// A worker claims a GPU by listening on an abstract Unix socket named after the GPU's UUID. The kernel grants a name to one
// process at a time and frees it when that process ends, however it ends. Claims hold across users and runs, within one
// network namespace.

export interface GpuClaim extends Disposable {
  readonly gpu: Gpu;
}

const RETRY_MS = 250;
/** The size of `sun_path`. Some Node versions pad shorter abstract names and others do not, so every name has this length. */
const SOCKET_NAME_BYTES = 108;

/**
 * Claims the first GPU that no other worker of this host holds.
 *
 * @param waitMs How long to wait for one. A worker that was just killed may need a moment to release its GPU.
 * @throws DeviceError when all stay claimed.
 */
export async function claimFreeGpu(gpus: readonly Gpu[], waitMs = 5_000): Promise<GpuClaim> {
  for (let waitedMs = 0; ; waitedMs += RETRY_MS) {
    for (const gpu of gpus) {
      const claim = await tryClaim(gpu);
      if (claim !== null) return claim;
    }
    if (waitedMs >= waitMs) break;
    await sleep(RETRY_MS);
  }
  const ids = gpus.map(({ id }) => id);
  throw new DeviceError(
    `Every visible GPU (${ids.join(', ')}) already has a worker. Start at most one worker for each GPU, ` +
      `or name one GPU, as in CUDA_VISIBLE_DEVICES=${ids[0]}, to share it on purpose.`,
  );
}

/** Claims a GPU that this worker uses in any case. If another worker holds it, the claim passes to this one when that one ends. */
export async function claimAssignedGpu(gpu: Gpu): Promise<GpuClaim> {
  let claim: GpuClaim | null = null;
  let timer: NodeJS.Timeout | undefined;
  let isReleased = false;
  const attempt = async (): Promise<void> => {
    // The claim only keeps others away, so a host that forbids the socket does not stop this worker.
    claim = await tryClaim(gpu).catch(() => null);
    if (isReleased) claim?.[Symbol.dispose]();
    else if (claim === null) timer = setTimeout(() => void attempt(), RETRY_MS).unref();
  };
  await attempt();
  return {
    gpu,
    [Symbol.dispose]() {
      isReleased = true;
      clearTimeout(timer);
      claim?.[Symbol.dispose]();
    },
  };
}

function tryClaim(gpu: Gpu): Promise<GpuClaim | null> {
  return new Promise((resolve, reject) => {
    const server = createServer((connection) => connection.destroy()).unref();
    server.on('error', (cause: NodeJS.ErrnoException) => {
      if (cause.code === 'EADDRINUSE') return resolve(null);
      const remedy = `Give each worker its GPU yourself, as in CUDA_VISIBLE_DEVICES=${gpu.id}.`;
      reject(new DeviceError(`GPU ${gpu.id} cannot be claimed (${cause.code}). ${remedy}`, { cause }));
    });
    const name = `\0circlet-gpu/${gpu.uuid}/`.padEnd(SOCKET_NAME_BYTES, '.');
    server.listen(name, () => resolve({ gpu, [Symbol.dispose]: () => void server.close() }));
  });
}
