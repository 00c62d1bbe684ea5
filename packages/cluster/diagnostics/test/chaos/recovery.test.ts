import { describe, expect, it } from 'vitest';
import { type RecoveryWatch, watchRecovery } from '../../src/chaos/recovery.ts';
import { afterEvent, initialView, type RunEvent, type RunView } from '../../src/chaos/run-view.ts';
import type { Fault } from '../../src/chaos/schedule.ts';

/** Feeds events, 10 ms apart, to a watch begun when three workers train. */
function follow(fault: Fault): { watch: RecoveryWatch; tell(...events: RunEvent[]): RunView } {
  let view = afterEvent(initialView(), { event: 'training started', workers: 3 });
  let nowMs = 1_000;
  const watch = watchRecovery(fault, 3, view.generation, nowMs);
  return {
    watch,
    tell(...events) {
      for (const event of events) {
        view = afterEvent(view, event);
        nowMs += 10;
        watch.event(event, view, nowMs);
      }
      return view;
    },
  };
}

const step = (number: number): RunEvent => ({ event: 'step', step: number });
const abandoned: RunEvent = { event: 'generation abandoned' };
const committed = (workers: number, generation: number): RunEvent => ({
  event: 'generation committed',
  workers,
  generation,
});

describe('the recovery from a kill', () => {
  it('records when the step is abandoned, when the survivors train and when all workers do', () => {
    const { watch, tell } = follow({ kind: 'kill', victim: 2 });
    // What was under way when the signal came.
    tell(step(7), abandoned, committed(2, 2), step(8));
    expect(watch.recovery).toEqual({ noticedMs: 20, resumedMs: 40, wholeMs: null });
    expect(watch.isDone).toBe(false);
    tell({ event: 'generation drained' }, committed(3, 3), step(9));
    expect(watch.recovery).toEqual({ noticedMs: 20, resumedMs: 40, wholeMs: 70 });
    expect(watch.isDone).toBe(true);
  });

  it('counts only steps of the new generation', () => {
    const { watch, tell } = follow({ kind: 'kill', victim: 2 });
    tell(step(7), step(8), abandoned, committed(3, 2));
    expect(watch.recovery.resumedMs).toBeNull();
  });

  it.each<[string, RunEvent[]]>([
    ['that it abandoned one', [{ event: 'coordinator took over', phase: 'forming', generation: 1 }, committed(3, 2)]],
    ['the next', [abandoned, { event: 'coordinator took over', phase: 'running', generation: 2, workers: 3 }]],
  ])('is detected although a killed coordinator never logged %s', (_untold, events) => {
    const { watch, tell } = follow({ kind: 'kill', victim: 2 });
    expect(tell(...events, step(8))).toMatchObject({ abandoned: 1, generation: 2, workers: 3 });
    expect(watch.isDone).toBe(true);
  });
});

describe('the recovery from a fault with a duration', () => {
  it("starts at the fault's end if no generation was abandoned", () => {
    const { watch, tell } = follow({ kind: 'slow', victim: 0, share: 0.2, forMs: 1_000 });
    tell(step(7), step(8));
    expect(watch.isDone).toBe(false);
    watch.over();
    tell(step(9));
    expect(watch.recovery).toEqual({ noticedMs: null, resumedMs: 30, wholeMs: 30 });
    expect(watch.isDone).toBe(true);
  });

  it("starts at the successor's first step if the coordinator was killed", () => {
    const { watch, tell } = follow({ kind: 'coordinator' });
    // Last words of the one before.
    tell(step(7));
    expect(watch.recovery.resumedMs).toBeNull();
    watch.over();
    tell(step(9));
    expect(watch.recovery).toEqual({ noticedMs: null, resumedMs: 20, wholeMs: 20 });
    expect(watch.isDone).toBe(true);
  });

  it('is complete only when the suspended worker is back', () => {
    const { watch, tell } = follow({ kind: 'stop', victim: 1, forMs: 3_000 });
    tell(abandoned, committed(2, 2), step(7));
    watch.over();
    tell(step(8));
    expect(watch.isDone).toBe(false);
    tell(committed(3, 3), step(9));
    expect(watch.recovery).toEqual({ noticedMs: 10, resumedMs: 30, wholeMs: 60 });
  });

  it('needs only the other workers if one is suspended indefinitely', () => {
    const { watch, tell } = follow({ kind: 'stop', victim: 1, forMs: null });
    tell(step(7));
    expect(watch.isDone).toBe(false);
    tell(abandoned, committed(2, 2), step(8));
    expect(watch.isDone).toBe(true);
  });
});

describe('afterEvent', () => {
  it("tracks a run's state from its log", () => {
    const events: RunEvent[] = [
      {
        event: 'note',
        text: 'The dashboard is at http://127.0.0.1:9/, with Prometheus metrics at http://127.0.0.1:9/metrics',
      },
      ...[11, 12].map((pid) => ({ event: 'worker joined', pid })),
      { event: 'training started', workers: 2 },
      step(0),
      step(1),
      { event: 'worker lost', pid: 12 },
      abandoned,
      // Gone back to a checkpoint.
      step(1),
      step(2),
    ];
    expect(events.reduce(afterEvent, initialView())).toEqual({
      ...initialView(),
      generation: 1,
      members: [11],
      steps: 3,
      repeated: 1,
      abandoned: 1,
      metrics: 'http://127.0.0.1:9/metrics',
    });
  });
});
