import { hostname } from 'node:os';
import { textPage } from '@circlet/common/http';
import { isLoopback, type PageHandler } from '@circlet/security';
import type { MembershipState, MemberState } from '../membership/state.ts';

/** One entry of Prometheus's HTTP service discovery (http_sd_config). */
interface TargetGroup {
  readonly targets: readonly string[];
  readonly labels: Readonly<Record<string, string>>;
}

/** Lists the workers' metrics endpoints for Prometheus. */
export interface ScrapeTargets {
  /** Records the address of a worker's metrics. */
  register(id: string, metricsAddress: string): void;
  /**
   * @param origin - The URL at which Prometheus reached the coordinator. A worker that listens only on a loopback
   *   address that Prometheus cannot reach is listed at {@link RELAY_PATH} of this URL instead.
   */
  list(members: MembershipState['members'], origin?: URL): TargetGroup[];
  /**
   * Returns the function that names a member by its host and a number, such as `gpu-01/3`. A worker that replaces
   * another on its host gets that one's name, and so continues its series.
   */
  nameOf(members: MembershipState['members']): (member: MemberState) => string;
}

export const RELAY_PATH = '/metrics/worker';

export function scrapeTargets(): ScrapeTargets {
  const addresses = new Map<string, string>();
  const names = new Map<string, string>();
  return {
    register: (id, metricsAddress) => void addresses.set(id, metricsAddress),
    list(members, origin) {
      const ids = new Set(members.map(({ id }) => id));
      [...addresses.keys()].filter((id) => !ids.has(id)).forEach((id) => addresses.delete(id));
      const nameOf = this.nameOf(members);
      return members.flatMap((member) => {
        const { id } = member;
        const { host } = member.join;
        const address = addresses.get(id) ?? '';
        const url = URL.canParse(address) ? new URL(address) : null;
        if (url === null || !['http:', 'https:'].includes(url.protocol)) return [];
        const labels = { instance: nameOf(member), worker: nameOf(member) };
        if (origin === undefined || !isLoopback(url.hostname)) return targetOf(url, host, labels);
        const isOnPrometheusHost = host === hostname() && isLoopback(origin.hostname);
        if (isOnPrometheusHost) return targetOf(url, host, labels);
        // Prometheus turns the label `__param_id` into the query `?id=`, which tells the relay whose metrics to fetch.
        return targetOf(new URL(RELAY_PATH, origin), host, { __param_id: id, ...labels });
      });
    },
    nameOf(members) {
      const ids = new Set(members.map(({ id }) => id));
      for (const id of names.keys()) if (!ids.has(id)) names.delete(id);
      const taken = new Set(names.values());
      return ({ id, join: { host, slot } }) => {
        let name = names.get(id);
        for (let number = Math.max(0, slot); name === undefined; number++) {
          if (!taken.has(`${host}/${number}`)) name = `${host}/${number}`;
        }
        names.set(id, name);
        taken.add(name);
        return name;
      };
    },
  };
}

function targetOf(url: URL, host: string, labels: TargetGroup['labels']): TargetGroup {
  // A worker that listens on all of its addresses is reached by the name of its host.
  const name = ['0.0.0.0', '[::]'].includes(url.hostname) ? host : url.hostname;
  const defaultPort = url.protocol === 'https:' ? '443' : '80';
  const port = url.port || defaultPort;
  return {
    targets: [`${name}:${port}`],
    labels: { __scheme__: url.protocol.slice(0, -1), __metrics_path__: url.pathname, host, ...labels },
  };
}

/** Serves `/sd`, the list of targets for Prometheus's service discovery. */
export function targetsRoute(targets: (origin: URL | undefined) => readonly TargetGroup[]): PageHandler {
  return (request, response) => {
    const address = `http${'encrypted' in request.socket ? 's' : ''}://${request.headers.host ?? ''}`;
    const text = JSON.stringify(targets(URL.canParse(address) ? new URL(address) : undefined));
    textPage('application/json', () => Promise.resolve(`${text}\n`))(request, response);
  };
}
