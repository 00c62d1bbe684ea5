/** Fetches the workers' own metrics over their control connections, so that Prometheus needs to reach only the coordinator. */
export interface WorkerRelay {
  /** Resolves with a worker's metrics, or with null if it sends none in time. */
  scrapeOne(id: string, scrape: Scrape): Promise<string | null>;
  /**
   * Resolves with the metrics of all these workers as one page, in which each series has its worker's labels. A worker
   * that is too busy to answer, as while it compiles, keeps its last values.
   */
  scrapeAll(workers: readonly LabelledWorker[], scrape: Scrape): Promise<string>;
  received(id: string, text: string, isSummary: boolean): void;
}

export interface Scrape {
  readonly isSummary: boolean;
  readonly timeoutMs: number;
}

export interface LabelledWorker {
  readonly id: string;
  readonly labels: Readonly<Record<string, string>>;
}

type Answer = (text: string | null) => void;

/** @param request - Asks a worker to send its metrics. */
export function workerRelay(request: (id: string, isSummary: boolean) => void): WorkerRelay {
  const newChannel = () => ({ waiting: new Map<string, Set<Answer>>(), lastTexts: new Map<string, string>() });
  const [summaries, details] = [newChannel(), newChannel()];
  const scrapeOne: WorkerRelay['scrapeOne'] = (id, { isSummary, timeoutMs }) =>
    new Promise((resolve) => {
      const { waiting } = isSummary ? summaries : details;
      const answers = waiting.get(id) ?? new Set();
      const timer = setTimeout(() => answer(null), timeoutMs).unref();
      const answer: Answer = (text) => {
        clearTimeout(timer);
        answers.delete(answer);
        if (answers.size === 0) waiting.delete(id);
        resolve(text);
      };
      waiting.set(id, answers.add(answer));
      request(id, isSummary);
    });
  return {
    scrapeOne,
    async scrapeAll(workers, scrape) {
      const channel = scrape.isSummary ? summaries : details;
      channel.lastTexts = new Map(workers.map(({ id }) => [id, channel.lastTexts.get(id) ?? '']));
      await Promise.all(workers.map(({ id }) => scrapeOne(id, scrape)));
      return mergePages(workers.map(({ id, labels }) => withLabels(channel.lastTexts.get(id) ?? '', labels)));
    },
    received(id, text, isSummary) {
      const { waiting, lastTexts } = isSummary ? summaries : details;
      // An answer that comes too late for its scrape still serves the next one.
      if (lastTexts.has(id)) lastTexts.set(id, text);
      waiting.get(id)?.forEach((answer) => answer(text));
    },
  };
}

/** Every series of a worker has the label `run`, and thus a brace after its name. */
function withLabels(page: string, labels: LabelledWorker['labels']): string {
  const escaped = (value: string): string => value.replaceAll(/["\\]/g, '\\$&').replaceAll('\n', '\\n');
  const pairs = Object.entries(labels).map(([label, value]) => `${label}="${escaped(value)}",`);
  const prefix = pairs.join('');
  return page.replaceAll(/^\w+\{/gm, (start) => start + prefix);
}

/** The text format wants all series of a metric together, under one HELP and TYPE. An empty line ends a worker's metric. */
function mergePages(pages: readonly string[]): string {
  const seriesByHeader = new Map<string, string[]>();
  for (const metric of pages.flatMap((page) => page.trimEnd().split('\n\n'))) {
    const headerEnd = metric.indexOf('\n', metric.indexOf('\n') + 1);
    // A metric without series ends with its header.
    if (headerEnd < 0) continue;
    const header = metric.slice(0, headerEnd);
    const series = seriesByHeader.get(header) ?? [];
    if (series.push(metric.slice(headerEnd)) === 1) seriesByHeader.set(header, series);
  }
  return [...seriesByHeader].map(([header, series]) => `${header}${series.join('')}\n`).join('');
}
