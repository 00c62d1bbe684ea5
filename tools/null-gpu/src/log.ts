import { appendFileSync, existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';

export interface CopyEvent {
  readonly kind: 'hostToDevice' | 'deviceToHost' | 'deviceToDevice';
  readonly gpu: number;
  readonly bytes: number;
  /** The host's side of the copy was not pinned. */
  readonly pageable: boolean;
  /** The first four bytes that were copied, as an unsigned integer. */
  readonly firstWord: number;
}

/** One line of a log. `gpu` is the physical GPU's index, as nvidia-smi prints it. */
export type LogEvent =
  | CopyEvent
  | { readonly kind: 'context'; readonly gpu: number; readonly ordinal: number }
  | { readonly kind: 'launch'; readonly gpu: number; readonly kernel: string; readonly numKernels: number }
  | { readonly kind: 'memset'; readonly gpu: number; readonly bytes: number }
  | { readonly kind: 'collective'; readonly gpu: number; readonly name: string; readonly bytes: number }
  | { readonly kind: 'peak'; readonly gpu: number; readonly bytes: number }
  | { readonly kind: 'graphUpdate' | 'capture'; readonly gpu: number }
  | { readonly kind: 'sync'; readonly gpu: number; readonly scope: SyncScope }
  | { readonly kind: 'mark'; readonly label: string };

type SyncScope = 'stream' | 'event' | 'context' | 'copy';

export interface ProcessLog {
  readonly pid: number;
  /** The physical GPUs on which the process opened a context, in ascending order. */
  readonly gpus: readonly number[];
  readonly events: readonly LogEvent[];
}

export interface Traffic {
  readonly count: number;
  readonly bytes: number;
}

export interface Counts {
  /** A call of cuDNN or cuBLAS counts as one launch, and so does a whole CUDA graph. */
  readonly launches: number;
  /** The launches that the same work would take without CUDA graphs. */
  readonly kernels: number;
  /** How often a node of a CUDA graph got new addresses. */
  readonly graphUpdates: number;
  readonly syncs: number;
  readonly memsets: Traffic;
  readonly hostToDevice: Traffic;
  readonly deviceToHost: Traffic;
  readonly deviceToDevice: Traffic;
  /** These copies are also counted under their direction. */
  readonly pageable: Traffic;
}

/** Reads the logs of all processes that wrote to a folder. */
export function readLogs(folder: string): ProcessLog[] {
  const pids = readdirSync(folder).flatMap((name) => /^\d+(?=\.jsonl$)/.exec(name) ?? []);
  return pids.map((pid) => readLog(folder, Number(pid)));
}

/** Reads one process's log. It is empty if the process has not used a GPU. */
export function readLog(folder: string, pid: number): ProcessLog {
  const file = join(folder, `${pid}.jsonl`);
  // What follows the last newline is nothing, or a line that is still being written.
  const lines = existsSync(file) ? readFileSync(file, 'utf8').split('\n').slice(0, -1) : [];
  const events = lines.map((line) => JSON.parse(line) as LogEvent);
  const gpus = new Set(events.flatMap((event) => (event.kind === 'context' ? [event.gpu] : [])));
  return { pid, gpus: [...gpus].sort((a, b) => a - b), events };
}

/** Starts a section in this process's log. It does nothing where no log is written. */
export function mark(label: string): void {
  const folder = process.env['NULL_GPU_LOG'];
  if (!folder) return;
  const event: LogEvent = { kind: 'mark', label };
  appendFileSync(join(folder, `${process.pid}.jsonl`), `${JSON.stringify(event)}\n`);
}

/** Returns the events between the last mark with this label and the mark that follows it. */
export function section(events: readonly LogEvent[], label: string): readonly LogEvent[] {
  const start = events.findLastIndex((event) => event.kind === 'mark' && event.label === label);
  if (start < 0) throw new RangeError(`The log has no mark '${label}'.`);
  const end = events.findIndex((event, index) => index > start && event.kind === 'mark');
  return events.slice(start + 1, end < 0 ? undefined : end);
}

export function copies(events: readonly LogEvent[], kind: CopyEvent['kind']): CopyEvent[] {
  return events.filter((event): event is CopyEvent & LogEvent => event.kind === kind);
}

export function countEvents(events: readonly LogEvent[]): Counts {
  const traffic = (matches: (event: LogEvent) => boolean): Traffic => {
    const sizes = events.filter(matches).map((event) => ('bytes' in event ? event.bytes : 0));
    return { count: sizes.length, bytes: sizes.reduce((sum, bytes) => sum + bytes, 0) };
  };
  const ofKind = (kind: LogEvent['kind']): Traffic => traffic((event) => event.kind === kind);
  return {
    launches: ofKind('launch').count,
    kernels: events.reduce((sum, event) => sum + (event.kind === 'launch' ? event.numKernels : 0), 0),
    graphUpdates: ofKind('graphUpdate').count,
    syncs: ofKind('sync').count,
    memsets: ofKind('memset'),
    hostToDevice: ofKind('hostToDevice'),
    deviceToHost: ofKind('deviceToHost'),
    deviceToDevice: ofKind('deviceToDevice'),
    pageable: traffic((event) => 'pageable' in event && event.pageable),
  };
}

/** Returns the most device memory that a process had allocated at once, to within 32 MiB. */
export function peakBytes(events: readonly LogEvent[]): number {
  return Math.max(0, ...events.flatMap((event) => (event.kind === 'peak' ? [event.bytes] : [])));
}

/** Describes counts in one line. */
export function formatCounts(counts: Counts): string {
  const traffic = ({ count, bytes }: Traffic): string => `${count} (${(bytes / 1e6).toFixed(1)} MB)`;
  return [
    `launches ${counts.launches}`,
    `graph updates ${counts.graphUpdates}`,
    `syncs ${counts.syncs}`,
    `memsets ${counts.memsets.count}`,
    `host to device ${traffic(counts.hostToDevice)}`,
    `device to host ${traffic(counts.deviceToHost)}`,
    `within the device ${traffic(counts.deviceToDevice)}`,
    `pageable ${traffic(counts.pageable)}`,
  ].join(', ');
}
