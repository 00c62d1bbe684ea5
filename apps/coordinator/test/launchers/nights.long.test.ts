import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { declaredKinds } from '../support/declared-kinds.ts';
import { type Host, isAlive, type Job, SimulatedCluster } from '../support/simulated-hosts.ts';

// A night is a few spells of faults. Each spell lasts up to ten minutes, and five calm minutes follow it.
const [SPELL_S, CALM_S] = [600, 300];

const KINDS = [
  'reboot',
  'reboot with a late mount',
  'power failure',
  'power failure that empties the disk',
  'signal',
  'kill',
  'cut connection',
  'cut network',
  'freeze',
  'broken installation',
  'refused logins',
  'full disk',
  'sleep',
  'Ctrl-C',
  'Ctrl-C twice',
  'circlet stop',
  'resume in place',
  'resume in a new folder',
] as const;

interface Fault {
  readonly kind: (typeof KINDS)[number];
  readonly atS: number;
  readonly forS: number;
  readonly host: number;
}

const fault: fc.Arbitrary<Fault> = fc.record({
  kind: fc.constantFrom(...KINDS),
  // Faults that follow each other closely meet a repair that is under way.
  atS: fc.oneof(fc.integer({ min: 1, max: 30 }), fc.integer({ min: 60, max: 90 }), fc.integer({ min: 1, max: 300 })),
  // A fault of a little over --worker-wait ends just as the launcher gives up on the host.
  forS: fc.oneof(fc.integer({ min: 1, max: SPELL_S }), fc.integer({ min: 58, max: 66 }), fc.constant(SPELL_S)),
  host: fc.nat(2),
});

const night = fc.record({
  numHosts: fc.integer({ min: 1, max: 3 }),
  needsAll: fc.boolean(),
  sharesDisk: fc.boolean(),
  totalSteps: fc.constantFrom(200, Infinity, Infinity),
  start: fc.constantFrom('unnamed', 'named', 'from a checkpoint on the last host'),
  spells: fc.array(fc.array(fault, { minLength: 2, maxLength: 10, size: 'max' }), { minLength: 1, maxLength: 2 }),
});

/** Returns the job that the user takes for the run's: the newest one that was not refused. */
function currentJob({ jobs }: SimulatedCluster): Job {
  return jobs.findLast(({ hasOpened, exitCode }) => hasOpened || exitCode === null) ?? (jobs[0] as Job);
}

function inject(cluster: SimulatedCluster, { kind, forS, host: drawn }: Fault, spellEndS: number): void {
  const rank = drawn % cluster.hosts.length;
  const host = cluster.hosts[rank] as Host;
  const untilS = Math.min(cluster.nowS + forS, spellEndS);
  const job = currentJob(cluster);
  const [name, folder] = [...cluster.folders].findLast(([, { status }]) => status.job === job.id) ?? [];
  // A frozen host has to wake before it can get a signal or restart.
  if (/^reboot|^power|^signal|^kill/.test(kind)) host.frozenUntil = 0;
  if (kind.startsWith('reboot') || kind === 'signal') cluster.preempt(rank);
  if (kind.startsWith('power') || kind === 'kill') cluster.kill(rank);
  if (/^reboot|^power|^cut|^freeze/.test(kind)) cluster.disconnect(rank);
  if (/^reboot$|^power/.test(kind)) host.downUntil = untilS;
  if (kind === 'reboot with a late mount') [host.downUntil, host.lacksDataUntil] = [cluster.nowS + 1, untilS];
  if (kind.endsWith('empties the disk')) cluster.wipe(rank);
  if (kind === 'cut connection') host.cutUntil = untilS;
  if (kind === 'cut network') host.isolatedUntil = untilS;
  if (kind === 'freeze') host.frozenUntil = untilS;
  if (kind === 'broken installation') host.isBrokenUntil = untilS;
  if (kind === 'refused logins') host.refusesUntil = untilS;
  if (kind === 'full disk') host.isFullUntil = untilS;
  if (kind === 'sleep') job.asleepUntil = untilS;
  if (kind.startsWith('Ctrl-C')) job.inbox.push({ kind: 'stop', reason: 'interrupted', isSignal: true });
  if (kind === 'Ctrl-C twice') job.inbox.push({ kind: 'force' });
  if (kind === 'circlet stop' && folder !== undefined && folder.stopRequest?.job !== job.id)
    folder.stopRequest = { job: job.id, reason: 'asked' };
  job.wasAsked ||= kind.startsWith('Ctrl-C') || (kind === 'circlet stop' && folder !== undefined);
  // A user resumes a run of which `circlet status` says that it has a checkpoint and does not train.
  const looksDead = !cluster.isFinished && cluster.jobs.every(({ coordinators }) => coordinators.size === 0);
  if (kind.startsWith('resume') && looksDead && (folder?.savedStep ?? -1) > 0) {
    cluster.launch(kind === 'resume in place' ? name : undefined, name);
  }
}

it('keeps one job on a run through any night, and trains again once the faults have passed', async () => {
  const seen = new Set<string>();
  await fc.assert(
    fc.property(night, ({ start, spells, ...shape }) => {
      const cluster = new SimulatedCluster(shape);
      if (start.startsWith('from')) {
        const status = { job: 'earlier', phase: 'stopped', startedAt: '' };
        cluster.folders.set('run', { rank: shape.numHosts - 1, savedStep: 10, status, stopRequest: null });
      }
      cluster.launch(start === 'unnamed' ? undefined : 'run');
      let [hasLostDisk, wasFinished] = [false, false];
      for (const faults of spells) {
        const spellEndS = cluster.nowS + SPELL_S;
        for (let second = 1; second <= SPELL_S + CALM_S; second++) {
          for (const due of faults) if (due.atS === second) inject(cluster, due, spellEndS);
          cluster.advance();
          if (cluster.training[0]?.launcher.hosts.some(({ isLeftOut }) => isLeftOut) === true)
            seen.add('a host left out');
          if (cluster.training.length > 1) expect.fail(`Two jobs train at ${cluster.nowS} s.`);
        }
        expect(
          cluster.begunAnew.map(({ id }) => id),
          'jobs that went back to step 0',
        ).toEqual([]);
        for (const { id, exitCode, wasAsked } of cluster.jobs) {
          if (exitCode === 0) expect(cluster.isFinished || wasAsked, `${id} exits with 0 for a reason`).toBe(true);
          seen.add(`exit code ${exitCode}`);
        }
        cluster.seen.forEach((what) => seen.add(what));
        hasLostDisk ||= faults.some(({ kind }) => kind.endsWith('empties the disk'));
        wasFinished ||= cluster.isFinished;
        const job = currentJob(cluster);
        if (hasLostDisk) continue;
        // A command that has never trained may be wrong, so exit code 2 is final for it.
        const mayBeWrong = !job.hasTrained && faults.some(({ kind }) => kind === 'reboot with a late mount');
        if (wasFinished || job.wasAsked) expect(job.exitCode, `${job.id} has exited`).not.toBe(null);
        else if (!mayBeWrong && (job.hasTrained || job.exitCode !== 2)) {
          expect(
            cluster.training.map(({ id }) => id),
            'jobs that train',
          ).toEqual([job.id]);
          expect(job.tasks.every(isAlive) && job.exitCode === null, 'all hosts and the launcher are back').toBe(true);
          if (job.launcher.attempt > 10) seen.add('many attempts');
          if (job !== cluster.jobs[0]) seen.add('a resume by hand');
        }
      }
    }),
    { numRuns: 2_000 },
  );
  const declared = (label: string, file: string, type: string): string[] =>
    declaredKinds(`launchers/ssh/${file}.ts`, type).map((kind) => `${label} ${kind}`);
  expect([...seen]).toEqual(
    expect.arrayContaining([
      ...declared('event', 'launcher-state', 'LauncherEvent'),
      ...declared('effect', 'launcher-state', 'LauncherEffect'),
      ...declared('order', 'messages', 'Order'),
      'a coordinator given up',
      'a lost lock',
      'exit code 0',
      'exit code 1',
      'exit code 2',
      'many attempts',
      'a resume by hand',
      'a host left out',
    ]),
  );
});
