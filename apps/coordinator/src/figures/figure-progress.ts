import { duration, progressDisplay, type ProgressStream } from '@circlet/common';
import type { RunFacts } from '@circlet/report';
import type { PlannedRun } from './plan.ts';

/** Prints a line for each training run of `circlet figures`: steps, then result. `kept` means trained earlier. */
export interface FigureProgress extends Disposable {
  step(run: PlannedRun, done: number, total: number): void;
  trained(run: PlannedRun, result: RunFacts): void;
  kept(run: PlannedRun, result: RunFacts): void;
  failed(run: PlannedRun, reason: string): void;
  /** Prints any other line. */
  print(text: string): void;
}

export function figureProgress(stream: ProgressStream, runs: readonly PlannedRun[]): FigureProgress {
  const display = progressDisplay(stream);
  const width = Math.max(...runs.map(({ title }) => title.length));
  const lineOf = (run: PlannedRun, ...parts: readonly string[]): string => {
    const number = String(runs.indexOf(run) + 1).padStart(String(runs.length).length);
    return [`${number} of ${runs.length}`, run.title.padEnd(width), ...parts].join('  ');
  };
  return {
    step(run, done, total) {
      if (display.isTerminal) display.show(lineOf(run, `step ${done}/${total}`).slice(0, display.width));
    },
    trained: (run, result) =>
      display.print(lineOf(run, scoreOf(result), `trained in ${duration(result.work.trainSeconds)}`)),
    kept: (run, result) => display.print(lineOf(run, scoreOf(result), 'already trained')),
    failed: (run, reason) => display.print(lineOf(run, `failed: ${reason}`)),
    print: display.print,
    [Symbol.dispose]: display[Symbol.dispose],
  };
}

function scoreOf({ scores }: RunFacts): string {
  const recallAt1 = scores?.['recallAt1'];
  return recallAt1 === undefined ? 'not evaluated' : `Recall@1 ${recallAt1.toFixed(3)}`;
}
