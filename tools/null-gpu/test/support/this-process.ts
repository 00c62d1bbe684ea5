import { type Engine, startRuntime, tensorflowEngine } from '@circlet/tensorflow';
import { copies, type CopyEvent, type LogEvent, mark, readLog, section } from '../../src/index.ts';

/** Returns a new engine on the null GPU of this test process. */
export function gpuEngine(options: { readonly deterministic?: boolean } = {}): Engine {
  return tensorflowEngine(startRuntime({ intraOpThreads: 1, ...options }));
}

/** Does some work, and returns what the null GPU logged meanwhile. */
export async function logged<T>(work: () => T | Promise<T>): Promise<{ result: T; events: readonly LogEvent[] }> {
  mark('work');
  const result = await work();
  const { events } = readLog(process.env['NULL_GPU_LOG'] ?? '', process.pid);
  return { result, events: section(events, 'work') };
}

/** Returns the sizes in bytes of the copies that start with this float32 value. */
export function copiesStartingWith(events: readonly LogEvent[], kind: CopyEvent['kind'], value: number): number[] {
  const [word] = new Uint32Array(Float32Array.of(value).buffer);
  return copies(events, kind).flatMap(({ firstWord, bytes }) => (firstWord === word ? [bytes] : []));
}

export function kernelsOf(events: readonly LogEvent[]): string[] {
  return events.flatMap((event) => (event.kind === 'launch' ? [event.kernel] : []));
}

/** Returns `first`, `first` + 1, and so on. */
export function ramp(length: number, first: number): Float32Array {
  return Float32Array.from({ length }, (_, index) => first + index);
}

/** Returns −1 if two arrays are equal. `toEqual` would take seconds for a million values. */
export function firstDifference(actual: ArrayLike<number>, expected: ArrayLike<number>): number {
  for (let index = 0; index < Math.max(actual.length, expected.length); index++) {
    if (actual[index] !== expected[index]) return index;
  }
  return -1;
}

export function isConvolution(event: LogEvent): boolean {
  return event.kind === 'launch' && event.kernel === 'cudnnBackendExecute';
}
