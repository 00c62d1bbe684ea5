import { type ControlBodies, reportIntervalMs } from '@circlet/protocol';
import type { TrainingData } from '@circlet/training/loader';
import type { ControlLink } from '../../control/control-link.ts';
import { hostLoad } from './host-load.ts';
import { interfacesOf } from './interfaces.ts';
import { reportStepTiming, type StepTimingReporter } from './report-step-timing.ts';
import { watchSendQueues } from './send-queues.ts';

/**
 * The TCP send queues are sampled this often, which tells busy from idle within seconds. A sample can take milliseconds,
 * because the kernel walks its whole table of connections, so none is taken while the group forms.
 */
const QUEUE_SAMPLE_MS = 100;

/** Measures this host and its links during a generation, and reports the steps' timings with them. */
export function timeSteps(
  link: ControlLink,
  data: TrainingData,
  { rank, members }: ControlBodies['prepare'],
): StepTimingReporter & Disposable {
  const endpoints = members.toSorted((a, b) => a.rank - b.rank).map((member) => member.endpoints);
  const queues = watchSendQueues({ endpoints, rank, intervalMs: QUEUE_SAMPLE_MS });
  const reporter = reportStepTiming({
    send: (timing) => link.send('pace', timing),
    load: hostLoad(),
    queues,
    loadingSeconds: () => data.loadingSeconds?.() ?? 0,
    interfaces: interfacesOf(endpoints, rank),
    nowMs: () => performance.now(),
    intervalMs: reportIntervalMs(members.length),
  });
  return { ...reporter, [Symbol.dispose]: () => queues[Symbol.dispose]() };
}
