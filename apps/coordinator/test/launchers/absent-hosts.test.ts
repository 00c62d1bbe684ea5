import { naming } from '@circlet/testing/matchers';
import { describe, expect, it } from 'vitest';
import { exited, KILLED, launcher, opened, TRAINED } from '../support/launcher.ts';

function trainingJob(numHosts: number, minWorkers: number) {
  const job = launcher({ numHosts });
  job.report(0, opened(numHosts, minWorkers));
  return job;
}

const looked = (rank: number, seesIdleRun = true) => ({ kind: 'looked', rank, seesIdleRun }) as const;

describe('a host that stays away', () => {
  it.each([
    [1, [{ rank: 0, atMs: 60_000, role: { absence: { offers: [{ rank: 1 }] } } }]],
    [2, []],
  ])('is left out after --worker-wait if --min-workers=%i allows it', (minWorkers, starts) => {
    const { report, cut, wait, all } = trainingJob(2, minWorkers);
    cut(1);
    report(0, exited(75, TRAINED));
    wait(600);
    expect(all('start')).toMatchObject(starts);
  });

  it('loses the lead only when another host sees the run idle, and then rejoins as a follower', () => {
    const { send, report, cut, wait, all } = trainingJob(2, 1);
    cut(0);
    report(1, exited(75));
    wait(600);
    expect(all('start')).toEqual([]);
    send({ kind: 'looked', rank: 1, seesIdleRun: true });
    wait(10);
    const leader = { rank: 1, host: '10.0.0.1' };
    report(1, { ...TRAINED, leader });
    send({ kind: 'connected', rank: 0 });
    expect(all('order')).toMatchObject([{ rank: 0, order: { kind: 'kill' } }]);
    report(0, exited(0, TRAINED));
    wait(10);
    expect(all('start')).toMatchObject([1, 0].map((rank) => ({ rank, role: { leader } })));
    expect(all('exit')).toEqual([]);
  });

  it('is left out only when every other absent host has had its --worker-wait too', () => {
    const { report, cut, wait, all } = trainingJob(3, 1);
    cut(1);
    wait(30);
    cut(2);
    report(0, exited(75, TRAINED));
    wait(100);
    const absence = { offers: [{ rank: 1 }, { rank: 2 }], ownAddress: '10.0.0.0' };
    expect(all('start')).toMatchObject([{ rank: 0, atMs: 90_000, role: { absence, leader: undefined } }]);
    expect(all('log').at(-1)).toMatchObject({ level: 'warn', text: naming('without b, c') });
  });

  it('is awaited while a task on another host may still run', () => {
    const { report, cut, wait, times } = trainingJob(3, 1);
    cut(2);
    report(0, exited(75, TRAINED));
    wait(100);
    report(1, KILLED);
    expect(times('attempt')).toEqual([100]);
  });

  it.each([
    ['no coordinator has opened the run', {}],
    ['the job’s limits are unknown', TRAINED],
    ['the hosts’ workers are unknown', { ...opened(2, 1), shares: undefined }],
  ])('is awaited if %s', (_why, task) => {
    const { report, cut, wait, all } = launcher();
    cut(1);
    report(0, exited(75, task));
    wait(100);
    expect(all('start')).toEqual([]);
  });

  it('is awaited if only it has the run’s folder, although its coordinator is known to have ended', () => {
    const { send, report, cut, wait, all } = trainingJob(3, 1);
    cut(0);
    for (const rank of [1, 2]) report(rank, exited(75, { coordinatorCode: 75 }));
    wait(100);
    expect(all('start')).toEqual([]);
    send(looked(2));
    const leader = { rank: 1, host: '10.0.0.1' };
    expect(all('start')).toMatchObject([
      { rank: 1, role: { leader, hadRun: false } },
      { rank: 2, role: { leader, hadRun: true } },
    ]);
  });

  it('is awaited if it has the run’s folder in place of the first host', () => {
    const { report, cut, wait, all } = launcher();
    const leader = { rank: 1, host: '10.0.0.1' };
    report(0, { leader });
    report(1, { ...opened(2, 1), leader });
    cut(1);
    report(0, exited(75, { leader, coordinatorCode: 75 }));
    wait(100);
    expect(all('start')).toEqual([]);
  });

  it('does not stay the leader in an attempt that begins without it', () => {
    const { send, report, cut, wait, all } = launcher();
    const leader = { rank: 1, host: '10.0.0.1' };
    report(0, { leader });
    report(1, { ...opened(2, 1), leader });
    cut(1);
    report(0, exited(75, { leader, coordinatorCode: 75 }));
    send(looked(0));
    wait(100);
    expect(all('start')).toMatchObject([{ rank: 0 }]);
    // The launcher must watch the new coordinator's task to notice its end.
    report(0, { ...opened(2, 1), ...KILLED });
    wait(100);
    expect(all('start')).toMatchObject([{ rank: 0 }, { rank: 0 }]);
  });

  it('keeps half of the restarts for its return, because the others may lack the memory', () => {
    const { send, report, cut, wait, all } = trainingJob(2, 1);
    cut(1);
    for (let minute = 0; minute < 12; minute++) {
      report(0, exited(1, opened(2, 1)));
      wait(60);
    }
    expect(all('attempt')).toHaveLength(10);
    report(1, KILLED);
    send({ kind: 'connected', rank: 1 });
    expect(all('start').slice(10)).toMatchObject([0, 1].map((rank) => ({ rank, role: { absence: undefined } })));
  });

  it('joins only after the first step, and nothing that its old task reports counts', () => {
    const { send, report, cut, wait, all } = trainingJob(2, 1);
    cut(1);
    report(0, exited(75, TRAINED));
    wait(60);
    send({ kind: 'connected', rank: 1 });
    report(1, exited(0, { runDir: 'other', savedStep: 5, leader: { rank: 0, host: 'out of date' } }));
    wait(60);
    report(0, TRAINED);
    wait(10);
    const role = { leader: undefined, absence: undefined, needs: 'nothing', hadRun: false };
    expect(all('start').slice(1)).toMatchObject([{ rank: 1, atMs: 123_000, role }]);
    expect([all('announce').length, all('order').length, all('exit')]).toEqual([1, 1, []]);
  });

  it('brings a stop that was requested on it meanwhile', () => {
    const { report, cut, wait, all } = trainingJob(2, 1);
    cut(1);
    report(0, exited(75, TRAINED));
    wait(60);
    report(1, exited(75, { stopReason: 'asked' }));
    expect(all('order')).toMatchObject([{ rank: 0, order: { kind: 'stop', reason: 'asked' } }]);
  });
});

describe('a coordinator on a silent host', () => {
  type Job = ReturnType<typeof launcher>;

  /** Host a falls silent, the other tasks end, and b sees nobody write the run's status. Then `meanwhile` happens. */
  function after(meanwhile: (job: Job) => void) {
    const job = trainingJob(3, 1);
    job.cut(0);
    for (const rank of [1, 2]) job.report(rank, exited(75));
    job.send(looked(1));
    job.wait(30);
    meanwhile(job);
    job.wait(50);
    return job;
  }

  it.each<[string, (job: Job) => void, number[]]>([
    ['nothing else happens', () => undefined, [63]],
    ['another attempt to connect fails', ({ cut }) => cut(0), [63]],
    ['the status is written again', ({ send }) => send(looked(1, false)), []],
    [
      'a host was out of sight since the look',
      ({ send, cut }) => {
        cut(2);
        return send({ kind: 'connected', rank: 2 });
      },
      [],
    ],
    ['another task may still train with it', ({ report }) => report(2, {}), []],
    [
      'its host has answered since the look',
      ({ send, cut, wait }) => {
        send({ kind: 'connected', rank: 0 });
        cut(0);
        return wait(60);
      },
      [],
    ],
  ])('is replaced only while nothing suggests that it trains: %s', (_what, meanwhile, seconds) => {
    expect(after(meanwhile).times('attempt')).toEqual(seconds);
  });

  it('is not given up during a stop, which may be saving its checkpoint', () => {
    const { all } = after(({ send, wait }) => {
      send({ kind: 'stop', reason: 'asked' });
      return wait(10);
    });
    expect(all('exit')).toMatchObject([{ code: 1, abandonedRank: 0, atMs: 90_000 }]);
  });

  it('is awaited again if its successor ends before it has opened the run, because each start needs a new look', () => {
    const { report, wait, times } = after(() => undefined);
    for (const rank of [1, 2]) report(rank, exited(75, { coordinatorCode: 75, leader: { rank: 1, host: 'b' } }));
    wait(100);
    expect(times('attempt')).toEqual([63]);
  });

  it('is not given up without a look, although the run’s folder is on a host that answers', () => {
    const { report, cut, wait, all } = trainingJob(2, 1);
    report(0, { ...TRAINED, ...KILLED, leader: { rank: 1, host: 'b' } });
    cut(1);
    wait(100);
    expect(all('attempt')).toEqual([]);
  });
});
