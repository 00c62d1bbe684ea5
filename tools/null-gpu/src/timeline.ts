import type { LogEvent, Span } from './log.ts';

/** Shorter gaps between kernels get no line of their own. */
const MIN_LISTED_IDLE_US = 1_000;

/** Returns the times between the first and the last event in which no kernel runs. A copy to or from the host is no kernel. */
function idleSpans(events: readonly LogEvent[]): Span[] {
  const [beginUs, endUs] = [events[0]?.us ?? 0, events.at(-1)?.us ?? 0];
  const kernels = events
    .flatMap((event) => ('beginUs' in event && !crossesBus(event) ? [event] : []))
    .sort((a, b) => a.beginUs - b.beginUs);
  const gaps: Span[] = [];
  let busyUntilUs = beginUs;
  for (const kernel of [...kernels, { beginUs: endUs, endUs }]) {
    const gapEndUs = Math.min(kernel.beginUs, endUs);
    if (gapEndUs > busyUntilUs) gaps.push({ beginUs: busyUntilUs, endUs: gapEndUs });
    busyUntilUs = Math.max(busyUntilUs, kernel.endUs);
  }
  return gaps;
}

function crossesBus({ kind }: LogEvent): boolean {
  return kind === 'hostToDevice' || kind === 'deviceToHost';
}

/** Returns the fraction of the time from the first to the last event in which the device runs no kernel. */
export function idleShare(events: readonly LogEvent[]): number {
  const idleUs = idleSpans(events).reduce((sum, { beginUs, endUs }) => sum + endUs - beginUs, 0);
  return idleUs / ((events.at(-1)?.us ?? 0) - (events[0]?.us ?? 0));
}

/** Lists the marks, notes, copies to and from the host, synchronisations and long idle times, with the launches so far. */
export function formatTimeline(events: readonly LogEvent[]): string {
  const originUs = events[0]?.us ?? 0;
  const ms = (us: number): string => (us / 1000).toFixed(1);
  const describe = (event: LogEvent): string | null => {
    if ('label' in event) return event.label;
    if (event.kind === 'sync')
      return `the host waits ${ms(Math.max(0, event.endUs - event.us))} ms for the ${event.scope}`;
    if (!('pageable' in event) || !crossesBus(event)) return null;
    const direction = event.kind === 'hostToDevice' ? 'to the device' : 'to the host';
    const times = `from ${ms(event.beginUs - originUs)} to ${ms(event.endUs - originUs)} ms`;
    return `${event.bytes.toLocaleString('en')} ${event.pageable ? 'pageable ' : ''}bytes go ${direction} ${times}`;
  };
  const idle = idleSpans(events)
    .filter(({ beginUs, endUs }) => endUs - beginUs >= MIN_LISTED_IDLE_US)
    .map(({ beginUs, endUs }) => ({ us: beginUs, text: `THE DEVICE IDLES for ${ms(endUs - beginUs)} ms` }));
  const launches = events.filter(({ kind }) => kind === 'launch');
  const lines = [...events.map((event) => ({ us: event.us, text: describe(event) })), ...idle]
    .filter(({ text }) => text !== null)
    .sort((a, b) => a.us - b.us)
    .map(({ us, text }) => {
      const launched = launches.filter((launch) => launch.us <= us).length;
      return `${ms(us - originUs).padStart(8)}${String(launched).padStart(10)}  ${text}`;
    });
  return [`${'ms'.padStart(8)}${'launches'.padStart(10)}`, ...lines].join('\n');
}
