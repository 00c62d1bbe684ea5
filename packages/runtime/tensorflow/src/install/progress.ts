import { progressBar, progressDisplay, type ProgressStream } from '@circlet/common';
import type { InstallReporter } from './install.ts';

const BAR_CELLS = 24;
/** The time between two updates in a terminal, and between two lines elsewhere. */
const INTERVAL_MS = { terminal: 100, plain: 5_000 } as const;

/** Shows the progress of downloading and unpacking: as a bar in a terminal, and as plain lines elsewhere. */
export function progressReporter(stream: ProgressStream, nowMs?: () => number): InstallReporter {
  const display = progressDisplay(stream, nowMs);
  const { isTerminal } = display;
  let lastTask = '';
  return {
    line: display.print,
    progress(task, bytes, total) {
      // A new download or extraction, and a bar that has just filled, are shown without waiting for the interval.
      const isUrgent = task !== lastTask || (isTerminal && bytes === total);
      if (!display.isDue(isUrgent ? 0 : INTERVAL_MS[isTerminal ? 'terminal' : 'plain'])) return;
      lastTask = task;
      const text = `${task}: ${megabytes(bytes)}${total === null ? '' : ` of ${megabytes(total)}`}`;
      const bar = total === null ? '' : `${progressBar(bytes / total, BAR_CELLS)} `;
      display.show(isTerminal ? `${bar}${text}`.slice(0, display.width) : text);
    },
  };
}

function megabytes(bytes: number): string {
  return `${(bytes / 1e6).toFixed(0)} MB`;
}
