import { type ClockReading, clockReading, type ControlBodies } from '@circlet/protocol';
import type { ControlLink } from '../../control/control-link.ts';
import { type StepTimeline, stepTimeline } from '../step-timeline.ts';

/** A reading measures this clock's offset to the coordinator's, as NTP does, to align the workers' timelines. */
const MAX_READINGS = 32;
/** An offset that jumps by more than this means that the coordinator was replaced. Clocks drift only 0.3 s an hour. */
const OTHER_CLOCK_MS = 1_000;

/** Returns a profiler timeline that sends only the steps that the dashboard requests, without their collective ops. */
export function sampledTimeline(link: Pick<ControlLink, 'send' | 'onTimelineWanted' | 'onClockAnswer'>): StepTimeline {
  let wantedStep: number | null = null;
  let readings: ClockReading[] = [];
  link.onTimelineWanted((step) => {
    wantedStep = step;
    link.send('clockQuestion', { askedMs: performance.now() });
  });
  link.onClockAnswer(({ askedMs, coordinatorMs }) => {
    const next = clockReading(askedMs, coordinatorMs, performance.now());
    readings = [...readings.filter((reading) => isSameClock(reading, next)), next].slice(-MAX_READINGS);
  });
  const sendIfWanted = (trace: ControlBodies['trace']): void => {
    if (trace.step !== wantedStep || readings.length === 0) return;
    wantedStep = null;
    link.send('trace', trace);
  };
  return stepTimeline(sendIfWanted, { take: () => readings });
}

function isSameClock(a: ClockReading, b: ClockReading): boolean {
  const apartMs = a.coordinatorMs - a.workerMs - (b.coordinatorMs - b.workerMs);
  return Math.abs(apartMs) < OTHER_CLOCK_MS + a.uncertaintyMs + b.uncertaintyMs;
}
