import { WorkerUsageError } from '@circlet/common';
import { type Page, type PageAccess, registryPage, SecurityError, servePage } from '@circlet/security';
import type { Registry } from 'prom-client';

/** Serves a registry at /metrics. @throws WorkerUsageError, PageOptionsError */
export async function serveMetrics(registry: Registry, access: PageAccess, onRefused: () => void): Promise<Page> {
  try {
    return await servePage({ '/metrics': registryPage(registry) }, { ...access, onRefused });
  } catch (cause) {
    if (cause instanceof SecurityError) throw cause;
    const { host, port } = access;
    const { message } = cause as Error;
    throw new WorkerUsageError(`/metrics cannot listen on ${host}:${port}: ${message}; choose another port`, { cause });
  }
}
