import type { ControlBodies } from '@circlet/protocol';
import { expect, it } from 'vitest';
import { sampledTimeline } from '../../src/telemetry/dashboard/sampled-timeline.ts';

it('drops the clock readings of a replaced coordinator', () => {
  const traces: ControlBodies['trace'][] = [];
  /** When the coordinator began, on this clock. */
  let begunMs = -500_000;
  let want: (step: number) => void = () => undefined;
  let answer: (answer: ControlBodies['clockAnswer']) => void = () => undefined;
  const timeline = sampledTimeline({
    send(kind, body) {
      if (kind === 'trace') traces.push(body as ControlBodies['trace']);
      if (kind !== 'clockQuestion') return;
      const { askedMs } = body as ControlBodies['clockQuestion'];
      answer({ askedMs, coordinatorMs: askedMs - begunMs });
    },
    onTimelineWanted: (listener) => void (want = listener),
    onClockAnswer: (listener) => void (answer = listener),
  });
  const readingsAt = (step: number): number => {
    want(step);
    timeline.applied(step, { beginMs: 0, passes: [], exchanges: [] });
    return traces.at(-1)?.readings.length ?? 0;
  };
  expect([readingsAt(1), readingsAt(2)]).toEqual([1, 2]);
  begunMs = 0;
  expect([readingsAt(3), readingsAt(4)]).toEqual([1, 2]);
});
