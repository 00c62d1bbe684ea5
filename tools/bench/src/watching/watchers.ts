import { setTimeout as sleep } from 'node:timers/promises';

/** The kinds of monitoring: none, an open dashboard, Prometheus, or both. */
export const WATCHERS = ['nobody', 'page', 'metrics', 'both'] as const;
export type Watcher = (typeof WATCHERS)[number];

/** This is the scrape interval in `tools/deploy`. */
const SCRAPE_MS = 5_000;

interface TargetGroup {
  readonly targets: readonly string[];
  readonly labels: Readonly<Record<string, string>>;
}

/** Monitors the run whose dashboard is at `origin`, until the signal is aborted. */
export async function watch(origin: string, watcher: Watcher, signal: AbortSignal): Promise<void> {
  await Promise.all([
    watcher === 'page' || watcher === 'both' ? readPage(origin, signal) : null,
    watcher === 'metrics' || watcher === 'both' ? scrape(origin, signal) : null,
  ]);
}

/** Makes the requests of a browser with the dashboard open, without rendering anything. */
async function readPage(origin: string, signal: AbortSignal): Promise<void> {
  try {
    await (await get(`${origin}/`, signal)).text();
    const { body } = await get(`${origin}/live`, signal);
    const decoder = new TextDecoder();
    for await (const bytes of body ?? []) {
      const sheet = /"sheet":"(\/gallery[^"]*)"/.exec(decoder.decode(bytes as Uint8Array, { stream: true }));
      if (sheet !== null) await (await get(`${origin}${sheet[1]}`, signal)).arrayBuffer();
    }
  } catch (error) {
    if (!signal.aborted) throw error;
  }
}

/** Scrapes the coordinator and each worker that it lists, as Prometheus does. */
async function scrape(origin: string, signal: AbortSignal): Promise<void> {
  try {
    for (;;) {
      const groups = (await (await get(`${origin}/sd`, signal)).json()) as TargetGroup[];
      const workers = groups.flatMap(({ targets, labels }) =>
        targets.map((target) => `${labels['__scheme__']}://${target}${labels['__metrics_path__']}`),
      );
      for (const url of [`${origin}/metrics`, ...workers]) await (await get(url, signal)).text();
      await sleep(SCRAPE_MS, null, { signal });
    }
  } catch (error) {
    if (!signal.aborted) throw error;
  }
}

/** Fetches a URL and throws on an error status, because a failed request would make monitoring look free. */
async function get(url: string, signal: AbortSignal): Promise<Response> {
  const response = await fetch(url, { signal });
  if (!response.ok) throw new Error(`expected ${url} to be served, got ${response.status}`);
  return response;
}
