import { type ClockReading, clockReading } from '@circlet/protocol';
import type { ControlLink } from '../../control/control-link.ts';
import { type StepTimeline, stepTimeline } from '../step-timeline.ts';

/** Of readings, which come one for each timeline that was asked for. */
const MOST_READINGS = 32;
/** Two clocks drift apart by a third of a second an hour; that of a coordinator which took over begins anew. */
const OTHER_CLOCK_MS = 1_000;

/**
 * The timeline of single steps, when the coordinator asks for one: the live page draws it. Nothing is sent otherwise, and neither
 * collectives nor waits inside them are drawn.
 */
export function sampledTimeline(link: Pick<ControlLink, 'send' | 'onTimelineWanted' | 'onClockAnswer'>): StepTimeline {
  let wanted = -1;
  let readings: ClockReading[] = [];
  link.onTimelineWanted((step) => {
    wanted = step;
    link.send('clockQuestion', { askedMs: performance.now() });
  });
  link.onClockAnswer(({ askedMs, coordinatorMs }) => {
    const next = clockReading(askedMs, coordinatorMs, performance.now());
    readings = [...readings.filter((reading) => isOfOneClock(reading, next)), next].slice(-MOST_READINGS);
  });
  return stepTimeline(
    (trace) => {
      if (trace.step !== wanted || readings.length === 0) return;
      wanted = -1;
      link.send('trace', trace);
    },
    { take: () => readings },
  );
}

function isOfOneClock(a: ClockReading, b: ClockReading): boolean {
  const apartMs = a.coordinatorMs - a.workerMs - (b.coordinatorMs - b.workerMs);
  return Math.abs(apartMs) < OTHER_CLOCK_MS + a.uncertaintyMs + b.uncertaintyMs;
}
