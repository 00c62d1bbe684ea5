import { expect, it } from 'vitest';
import { type Host, isAlive, type Job, SimulatedCluster } from '../support/simulated-hosts.ts';

// The launcher gives up on a host after 60 s, and restarts the job 3 s later. Its logins are 3, 9, 21, 45 and 75 s into an outage.
it.each([
  ['before the launcher gives it up', 40, 0, 1],
  ['while the restart waits for another host', 70, 50, 1],
  ['after the restart', 200, 0, 2],
])("trains on all hosts again if the coordinator's host wakes %s", (_when, frozenS, cutS, numAttempts) => {
  const cluster = new SimulatedCluster({ numHosts: 3, needsAll: false, sharesDisk: true, totalSteps: Infinity });
  const [first, , last] = cluster.hosts as [Host, Host, Host];
  cluster.launch('run');
  const job = cluster.jobs[0] as Job;
  const advanceUntil = (seconds: number): void => {
    while (cluster.nowS < seconds) cluster.advance();
  };
  advanceUntil(100);
  first.frozenUntil = 100 + frozenS;
  cluster.disconnect(0);
  advanceUntil(161);
  last.cutUntil = 161 + cutS;
  if (cutS > 0) cluster.disconnect(2);
  advanceUntil(500);
  expect(cluster.training).toEqual([job]);
  expect(job.tasks.map(isAlive)).toEqual([true, true, true]);
  expect(job.launcher.attempt).toBe(numAttempts);
});
