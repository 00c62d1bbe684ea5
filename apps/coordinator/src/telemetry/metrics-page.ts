import { PortInUseError } from '@circlet/common';
import { type Page, type PageAccess, type PageRoutes, SecurityError, servePage } from '@circlet/security';

/** The port at which the previous coordinator served the dashboard. */
export interface FormerPage {
  readonly port: number;
  readonly note: (text: string) => void;
}

/**
 * Starts the HTTP server of a run's dashboard and metrics.
 *
 * @param former - After a failover, its port is reused unless another is requested, so that open tabs and Prometheus
 * reconnect.
 * @throws PortInUseError, PageOptionsError
 */
export async function serveRun(
  routes: PageRoutes,
  access: PageAccess,
  onRefused: () => void,
  former: FormerPage | null = null,
): Promise<Page> {
  const port = access.port === 0 && former !== null ? former.port : access.port;
  try {
    return await servePage(routes, { ...access, port, onRefused });
  } catch (cause) {
    if (cause instanceof SecurityError) throw cause;
    if (port === access.port) throw new PortInUseError('/metrics', `${access.host}:${port}`, { cause });
    former?.note(
      `The dashboard's previous port ${port} is in use, so open browser tabs will not reconnect by themselves.`,
    );
    return await serveRun(routes, access, onRefused);
  }
}
