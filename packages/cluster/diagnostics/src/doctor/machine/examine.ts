import { cacheFolder, CIRCLET_VERSION } from '@circlet/common';
import { timestampMs } from '@circlet/common/internal/clocks';
import { tcpAddress } from '@circlet/protocol';
import { type DeviceError, listGpus } from '@circlet/tensorflow/hardware';
import { replacedLibrariesNote } from '@circlet/tensorflow/internal';
import { check, type Finding } from '../finding.ts';
import { startEcho } from '../network/echo.ts';
import type { HostCard } from '../network/messages.ts';
import { type Attempt, tryEdge } from '../network/try-edge.ts';
import { watchClock } from './clock-watch.ts';
import { machineInfo } from './machine-info.ts';
import { sizeOf } from './folder.ts';
import { gpuFacts } from './gpu-facts.ts';
import { gpuFindings } from './gpu-findings.ts';
import { levelOf, machineFindings } from './machine-findings.ts';
import { memoryFinding, tensorflowFindings } from './probe-findings.ts';
import { probeMemory, probeTensorflow } from './worker-probe.ts';

export interface Examination {
  readonly findings: readonly Finding[];
  /** The versions and devices of this host, which the doctor compares between hosts. */
  readonly card: Pick<HostCard, 'circlet' | 'node' | 'tensorflow' | 'cudnn' | 'processor' | 'gpus'>;
}

/** Runs `circlet doctor`'s checks of this machine: it reads its resources and tries TensorFlow, memory and sockets. */
export async function examineMachine(environment: NodeJS.ProcessEnv, runsFolder: string): Promise<Examination> {
  const readClock = watchClock();
  const { gpus: installedGpus, failure: smiFailure } = await gpuFacts(environment);
  // CUDA_VISIBLE_DEVICES selects among the installed GPUs. If nvidia-smi fails again, that is not reported twice.
  const selection = await listGpus(environment).catch((error: DeviceError) => ({
    gpus: [],
    ...(error.dead && { dead: error.dead }),
    problem: smiFailure === null ? error.message : null,
  }));
  // TensorFlow is tried on each selected GPU, or else on the CPU (null).
  const devices = selection.gpus.length === 0 ? [null] : selection.gpus.map(({ id }) => id);
  const tensorflow = await Promise.all(devices.map(async (gpu) => ({ gpu, probed: await probeTensorflow(gpu) })));
  // These run one at a time, so that neither slows the other's measurement.
  const memory = await probeMemory();
  const loopback = await loopbackFinding();
  const info = machineInfo({ cache: cacheFolder(environment), runs: runsFolder, clock: readClock() });
  const [found] = tensorflow.flatMap(({ probed }) => ('found' in probed ? probed.found : []));
  const version = found?.version ?? null;
  const replaced = found?.cuda == null ? null : replacedLibrariesNote(found.directory, environment);
  const findings = [
    ...tensorflowFindings(tensorflow),
    ...(replaced === null ? [] : [check('tensorflow').warning(replaced)]),
    ...gpuFindings(installedGpus, smiFailure, selection),
    ...machineFindings(info, version !== null),
    memoryFinding(memory, sizeOf('/dev/shm')),
    loopback,
  ];
  return {
    findings,
    card: {
      circlet: CIRCLET_VERSION,
      node: info.node,
      tensorflow: version,
      cudnn: found?.cuda?.cudnn,
      processor: `${info.arch} ${levelOf(info.processorFlags)}`,
      gpus: selection.gpus.map(({ uuid }) => uuid),
    },
  };
}

/** Checks that ZeroMQ can connect to this host. Tests pass another local address. */
export async function loopbackFinding(host = '127.0.0.1'): Promise<Finding> {
  const loopback = check('loopback');
  let attempt: Attempt;
  try {
    using echo = await startEcho(host, timestampMs);
    attempt = await tryEdge(tcpAddress(host, echo.port));
  } catch (error) {
    // The process may be out of file descriptors, or the interface may lack this address.
    const { message } = ((error as Error).cause ?? error) as Error;
    return loopback.error(
      `ZeroMQ cannot open a socket on ${host} (${message}); check that address and the limit of open files`,
    );
  }
  return attempt.outcome === 'measured'
    ? loopback.ok('ZeroMQ can connect to this host over 127.0.0.1')
    : loopback.error(
        'ZeroMQ cannot connect to this host over 127.0.0.1; ' +
          'bring the interface up (ip link set lo up) and allow it in the firewall',
      );
}
