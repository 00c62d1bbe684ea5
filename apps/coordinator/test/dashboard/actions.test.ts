import { naming } from '@circlet/testing/matchers';
import { describe, expect, it } from 'vitest';
import { PAGE_TOKEN, serveLiveRun, type ServedRun } from '../support/live-page.ts';

async function act(run: ServedRun, what: string, body: object = {}): Promise<[status: number, text: string]> {
  const response = await fetch(`${run.origin}/actions/${what}`, {
    method: 'POST',
    headers: { origin: run.origin, 'content-type': 'application/json', authorization: `Bearer ${PAGE_TOKEN}` },
    body: JSON.stringify(body),
  });
  return [response.status, (await response.text()).trim()];
}

describe("the dashboard's buttons", () => {
  it('drain a worker that is not needed, once', async () => {
    await using run = await serveLiveRun({ numWorkers: 2 });
    expect(await act(run, 'drain', { id: 'w1' })).toEqual([200, naming('rank 1')]);
    expect(run.membership.state.phase).toBe('draining');
    expect(run.sent.filter(([, kind]) => kind === 'drain').map(([to]) => to)).toEqual(['w0', 'w1']);
    // w1 is leaving already, w0 is the last one, and w7 is unknown. Each refusal has its own reason.
    const refusals = [];
    for (const id of ['w1', 'w0', 'w7']) refusals.push(await act(run, 'drain', { id }));
    expect(refusals.map(([status]) => status)).toEqual([409, 409, 409]);
    expect(new Set(refusals.map(([, reason]) => reason)).size).toBe(3);
    expect(run.membership.state.members.map(({ isLeaving }) => isLeaving)).toEqual([false, true]);
    expect((await act(run, 'drain'))[0]).toBe(409);
  });

  it('ask all workers for a checkpoint while they train', async () => {
    await using run = await serveLiveRun();
    expect((await act(run, 'checkpoint'))[0]).toBe(200);
    expect(run.sent.filter(([, kind]) => kind === 'checkpointWanted').map(([to]) => to)).toEqual(['w0', 'w1']);
    run.membership.dispatch({ kind: 'exited', slot: 1, how: 'was killed', nowMs: Date.now() });
    expect((await act(run, 'checkpoint'))[0]).toBe(409);
  });

  it('stop the run, once', async () => {
    await using run = await serveLiveRun();
    expect((await act(run, 'stop'))[0]).toBe(200);
    expect(run.membership.state.stopping).toBe(true);
    expect(run.sent.filter(([, kind]) => kind === 'stop').map(([to]) => to)).toEqual(['w0', 'w1']);
    expect((await act(run, 'stop'))[0]).toBe(409);
    expect(run.sent.filter(([, kind]) => kind === 'stop')).toHaveLength(2);
  });
});
