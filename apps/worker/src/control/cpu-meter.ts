// The coordinator tells compiling from a hang by a worker's CPU time. But a thread that waits for a GPU uses the CPU too:
// TensorFlow polls CUDA's events, and the driver spins on a whole core while it synchronizes. Such a thread touches no new
// memory, whereas compiling and autotuning allocate all the time. So its time is left out.
import { readdirSync, readFileSync } from 'node:fs';
import { selectedDevice } from '@circlet/tensorflow/hardware';

interface ThreadUsage {
  readonly seconds: number;
  readonly pageFaults: number;
}

/** In these phases a worker may wait for its GPU. */
const GPU_PHASES = ['starting TensorFlow', 'compiling', 'gradients', 'apply', 'validation', 'evaluation'];
/** Linux's NUMA balancing causes a few faults even in a thread that only spins. */
const MIN_PAGE_FAULTS = 16;
/** This is USER_HZ, the unit of times in /proc. */
const TICKS_PER_SECOND = 100;

/**
 * Returns a function for each heartbeat, which gives the CPU seconds that this process has used other than to wait for its
 * GPU. It looks at the threads only while the step and the phase stand still, so fast steps pay nothing.
 */
export function cpuMeter(hasGpu: boolean = selectedDevice()?.gpu != null): (step: number, phase: string) => number {
  let lastPosition = '';
  let lastThreads = new Map<string, ThreadUsage>();
  let waitingSeconds = 0;
  return (step, phase) => {
    const position = `${step} ${phase}`;
    const mayWait = hasGpu && position === lastPosition && GPU_PHASES.includes(phase);
    const threads = mayWait ? nativeThreads() : new Map<string, ThreadUsage>();
    for (const [id, { seconds, pageFaults }] of threads) {
      const last = lastThreads.get(id);
      if (last !== undefined && pageFaults - last.pageFaults < MIN_PAGE_FAULTS)
        waitingSeconds += seconds - last.seconds;
    }
    lastPosition = position;
    lastThreads = threads;
    const { user, system } = process.cpuUsage();
    return (user + system) / 1e6 - waitingSeconds;
  };
}

/** Lists all threads but JavaScript's. There are none in a sandbox that counts no page faults. */
function nativeThreads(): Map<string, ThreadUsage> {
  const threads = new Map<string, ThreadUsage>();
  if (process.resourceUsage().minorPageFault === 0) return threads;
  try {
    for (const id of readdirSync('/proc/self/task')) {
      if (Number(id) === process.pid) continue;
      const text = readFileSync(`/proc/self/task/${id}/stat`, 'utf8');
      // proc(5) numbers the fields from 1, and the second is a name in parentheses.
      const fields = text.slice(text.lastIndexOf(')') + 2).split(' ');
      const field = (number: number): number => Number(fields[number - 3]);
      threads.set(id, { seconds: (field(14) + field(15)) / TICKS_PER_SECOND, pageFaults: field(10) });
    }
  } catch {
    // A thread has just ended. All time of the unread threads counts as work.
  }
  return threads;
}
