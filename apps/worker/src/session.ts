import { errorText, EXIT } from '@circlet/common';
import { withSourceStack } from '@circlet/common/internal';
import { onFolderWarning } from '@circlet/common/internal/folders';
import type { ControlBodies } from '@circlet/protocol';
import { selectedDevice } from '@circlet/tensorflow/hardware';
import type { ControlLink } from './control/control-link.ts';
import { failureOf, gpuFailureOf, isKernelCacheFault, proposesRetry } from './control/failure.ts';
import { LeftBehindError } from './errors.ts';
import { killSelf } from './kill-self.ts';
import { type ClockReadings, readClocks } from './telemetry/clock-readings.ts';
import { type StepTimeline, stepTimeline } from './telemetry/step-timeline.ts';

/** A worker that is still busy this long after its run has ended kills itself. */
const LEAVE_MS = 5_000;
/** Traces need the coordinator's clock. It is read this often, to get a low-latency sample before the clocks drift. */
const CLOCK_SAMPLE_MS = 200;

/** What the worker does next. The reason is text, because an error's stack would keep the connection in memory. */
type Outcome = { readonly kind: 'exit'; readonly code: number } | { readonly kind: 'rejoin'; readonly reason: string };

/**
 * One connection of a worker to its coordinator. The signal `link.ended` aborts when the connection is over. A
 * `LeftBehindError` as its reason means that the run continues without this worker, which may join again.
 */
export class Session {
  readonly link: ControlLink;
  readonly welcome: ControlBodies['welcome'];
  readonly #warn: (text: string) => void;
  #clock: ClockReadings | null = null;
  #timeline: StepTimeline | null = null;

  constructor(link: ControlLink, welcome: ControlBodies['welcome'], warn: (text: string) => void) {
    this.link = link;
    this.welcome = welcome;
    this.#warn = warn;
  }

  /** Runs `work`, reports its failure to the coordinator, and closes the connection. */
  async run(work: () => Promise<void>): Promise<Outcome> {
    const { link } = this;
    using _stopClock = { [Symbol.dispose]: () => this.#clock?.[Symbol.dispose]() };
    link.ended.addEventListener('abort', () => {
      if (!(link.ended.reason instanceof LeftBehindError)) setTimeout(() => killSelf('SIGKILL'), LEAVE_MS).unref();
    });
    using _folderWarnings = onFolderWarning((text) => link.send('note', { level: 'warn', text }));
    let failure: ReturnType<typeof failureOf>;
    try {
      await work();
      return { kind: 'exit', code: EXIT.OK };
    } catch (error) {
      if (link.ended.aborted) return this.#rejoinOrExit(link.ended.reason, EXIT.FAILURE);
      if (isKernelCacheFault(error)) {
        // A reported failure could end the run, whereas a worker that exits is restarted.
        const text =
          'The cache of compiled kernels has failed while a worker used it, so that worker must start again.';
        link.send('note', { level: 'warn', text });
        this.#warn(text);
        return { kind: 'exit', code: EXIT.PREEMPTED };
      }
      withSourceStack(error);
      failure = selectedDevice()?.gpu == null ? failureOf(error) : gpuFailureOf(error, this.welcome);
      this.#timeline?.flush();
      link.send('failed', { ...failure, step: 0 });
      if (!proposesRetry(failure)) this.#warn(errorText(failure));
    } finally {
      // Closing waits for the coordinator's answer to `failed`.
      await link[Symbol.asyncDispose]();
    }
    const code = failure.userError ? EXIT.USAGE : EXIT.FAILURE;
    if (!proposesRetry(failure)) return { kind: 'exit', code };
    // If the coordinator has adopted the proposed settings, it has dropped all workers, so that they join again.
    return this.#rejoinOrExit(failure, code);
  }

  /** Starts to trace the steps. It polls the coordinator's clock until `run` returns. */
  startTimeline(): StepTimeline {
    const { link } = this;
    const clock = readClocks({
      ask: (question) => link.send('clockQuestion', question),
      nowMs: () => performance.now(),
      intervalMs: CLOCK_SAMPLE_MS,
    });
    link.onClockAnswer((answer) => clock.answered(answer));
    this.#clock = clock;
    this.#timeline = stepTimeline((trace) => link.send('trace', trace), clock);
    return this.#timeline;
  }

  #rejoinOrExit(error: unknown, code: number): Outcome {
    const { ended } = this.link;
    if (ended.reason instanceof LeftBehindError) return { kind: 'rejoin', reason: ended.reason.message };
    this.#warn(errorText(error));
    return { kind: 'exit', code };
  }
}
