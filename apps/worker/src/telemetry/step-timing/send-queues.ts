import { connectionKey, readOrEmpty } from '@circlet/common/internal';

/** TCP delays the acknowledgement of a packet or two, so fewer bytes than this also wait before an idle link. */
const MIN_BACKLOG_BYTES = 32_768;

/** Samples how often the TCP connection to each rank has unacknowledged bytes. */
export interface SendQueues extends Disposable {
  /** Returns fractions of the samples since the last call. */
  take(): {
    /** How often the connection to each rank was busy, without the ranks that never were. */
    readonly edges: { readonly to: number; readonly share: number }[];
    /** How often any connection had a backlog. That is about the load of the host's link. */
    readonly backlogShare: number;
  };
}

export interface SendQueuesOptions {
  /** The endpoints of each rank. Only TCP endpoints with IPv4 addresses are watched. */
  readonly endpoints: readonly (readonly string[])[];
  readonly rank: number;
  readonly intervalMs: number;
  /** Returns the kernel's table of TCP connections. The default reads it from /proc. */
  readonly tables?: () => string;
}

/**
 * Samples the kernel's TCP send queues to locate a slow network link. In a ring all ranks wait equally long for that
 * link, but only its sender's queue is never empty. This works on Linux, and reports nothing elsewhere.
 */
export function watchSendQueues({ endpoints, rank, intervalMs, tables = readTcpTable }: SendQueuesOptions): SendQueues {
  const rankAt = new Map<string, number>();
  endpoints.forEach((rankEndpoints, other) => {
    if (other !== rank) rankEndpoints.forEach((endpoint) => rankAt.set(connectionKey(endpoint), other));
  });
  rankAt.delete(''); // Endpoints other than IPv4 TCP all got the empty key, and cannot be watched.
  let busy = new Map<number, number>();
  let [numSamples, numBacklogs] = [0, 0];
  const sample = (): void => {
    numSamples++;
    const queued = queuedBytes(tables(), rankAt);
    if (Math.max(...queued.values()) >= MIN_BACKLOG_BYTES) numBacklogs++;
    for (const to of queued.keys()) busy.set(to, (busy.get(to) ?? 0) + 1);
  };
  const timer = rankAt.size === 0 ? undefined : setInterval(sample, intervalMs);
  timer?.unref();
  return {
    take() {
      const edges = [...busy].map(([to, count]) => ({ to, share: count / numSamples }));
      const backlogShare = numBacklogs / Math.max(1, numSamples);
      [busy, numSamples, numBacklogs] = [new Map<number, number>(), 0, 0];
      return { edges, backlogShare };
    },
    [Symbol.dispose]: () => clearInterval(timer),
  };
}

/** Returns the most unacknowledged bytes of a connection to each rank that has any. */
function queuedBytes(table: string, rankAt: ReadonlyMap<string, number>): Map<number, number> {
  const ranks = new Map<number, number>();
  // `0: 0100007F:1F90 0200000A:C350 01 00000400:00000000 …`: number, local, remote, state, send queue and receive queue.
  for (const [, remote = '', queue = ''] of table.matchAll(/^ *\d+: \S+ (\S+) 01 ([0-9A-F]{8}):/gm)) {
    const to = rankAt.get(remote);
    if (to !== undefined && queue !== '00000000') ranks.set(to, Math.max(ranks.get(to) ?? 0, parseInt(queue, 16)));
  }
  return ranks;
}

function readTcpTable(): string {
  return readOrEmpty('/proc/self/net/tcp');
}
