import { execFileSync, spawnSync } from 'node:child_process';
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { freePort } from '@circlet/testing/free-port';
import { describe, expect, it } from 'vitest';
import { annotationQueries, queries } from '../../docs/support/dashboard.ts';
import { DEADLINE_MS, getText, until } from '../support/deadline.ts';
import { temporaryPlace } from '../support/place.ts';
import { circlet, kill, type LiveProcess, type RunningProgram, worker } from '../support/program.ts';
import { DEPLOY, hasPrometheus, type Prometheus, RULES, startPrometheus } from '../support/prometheus.ts';
import { ENDLESS } from '../support/recipe.ts';
import { coordinatorFlagOf, JSON_LOG, launch, serve, stop, succeeded, trainsWith, workersOf } from '../support/runs.ts';

// A real Prometheus with the configuration of tools/deploy, on runs that train.

/** These alerts need --hosts or Kubernetes, so the tests in test/cluster fire them. */
const ON_CLUSTERS = ['CircletRunPreempted', 'CircletLauncherGone', 'CircletRunEvicted'];
/** This alert needs a slow link. slow-runs.long.test.ts measures its share on one, and circlet.test.yml fires it. */
const ELSEWHERE = [...ON_CLUSTERS, 'CircletNetworkTooSlow'];
const ALERTS = (RULES.match(/(?<=alert: )\w+/g) ?? []).filter((name) => !ELSEWHERE.includes(name));

/** The shipped rules with windows of seconds. The counts and ratios at which they fire are unchanged. */
const SHORT_RULES = RULES.replaceAll(/for: \d+m/g, 'for: 2s')
  .replaceAll('workers_lost[1h]', 'workers_lost[40s]')
  .replaceAll(/\[\d+[mh]\]/g, '[15s]')
  .replace('circlet_hang_seconds > 60', 'circlet_hang_seconds > 5');

const PLUGIN = `--plugin=${join(import.meta.dirname, '../support/fragile-model.mjs')}`;
/** The learning rate is so low that the model cannot collapse by itself. */
const fragileRecipe = (data: string): string => `name: fragile
model: { backbone: fragile, inputShape: [16, 16, 1], embeddingDimension: 8 }
losses: [{ kind: pair-circle, gamma: 80, margin: 0.4 }]
data:
  { source: ${data}, unseenEvery: 2, sampler: { P: 4, K: 2 }, transforms: [{ kind: fragile }], normalization: { mean: [0.5], std: [0.5] } }
batch: { global: 8 }
optimizer: { kind: sgd, learningRate: 0.0000001, weightDecay: 0, maxRefused: 100 }
epochs: ${ENDLESS}
checkpoints: { everySteps: 20 }
validation: { everySteps: 50 }
`;

const stateIs = (run: string, state: string): string => `circlet:run_state{run="${run}", state="${state}"}`;

/** Checks that every query of the dashboard and the guide has data, for both workers if it is about workers. */
async function expectAllQueriesAnswered(prometheus: Prometheus): Promise<void> {
  const filled = (query: string): string => query.replaceAll(/\$run|\$worker/g, '.*').replaceAll('$__range', '1h');
  for (const query of [...queries, ...annotationQueries].map(filled)) {
    // This machine has no GPU, but Prometheus must still accept the query.
    if (query.includes('_gpu_')) await prometheus.query(query);
    else if (/circlet_worker_|circlet_collective_|process_/.test(query))
      await prometheus.untilTrue(`count(count by (worker) (last_over_time((${query})[10m:2s]))) == 2`);
    else await prometheus.untilTrue(`count(count_over_time((sum(${query}))[10m:1s]))`);
  }
}

describe.skipIf(!hasPrometheus).concurrent('Prometheus (skipped without prometheus and promtool on the PATH)', () => {
  it('fires every alert for a real fault, and resolves it when the fault is over', async () => {
    using place = temporaryPlace();
    const port = await freePort();
    await using prometheus = await startPrometheus(place, port, SHORT_RULES);
    const programs: RunningProgram[] = [];
    await using _programs = {
      async [Symbol.asyncDispose]() {
        for (const program of programs) await program[Symbol.asyncDispose]();
      },
    };
    const own = (program: RunningProgram): RunningProgram => {
      programs.push(program);
      return program;
    };
    const seen = new Set<string>();
    const firing = (name: string): string => `ALERTS{alertname="${name}", alertstate="firing"}`;
    const fires = async (...names: string[]): Promise<void> => {
      await Promise.all(names.map((name) => prometheus.untilTrue(firing(name))));
      names.forEach((name) => seen.add(name));
    };
    // An alert also disappears when a scrape fails, which must not pass for its resolution.
    const resolves = (name: string): Promise<unknown> =>
      prometheus.untilTrue(`absent(${firing(name)}) and on () min_over_time(up{job="circlet-coordinator"}[3s]) == 1`);
    const during = async (fault: string, ...names: string[]): Promise<void> => {
      writeFileSync(join(place.path, fault), '');
      await fires(...names);
      rmSync(join(place.path, fault));
    };
    const metricsFlag = `--metrics-port=${port}`;
    writeFileSync(join(place.path, 'fragile.yaml'), fragileRecipe(place.data));
    const flags = ['--recipe=fragile.yaml', PLUGIN, metricsFlag];

    const nodes = ['--nodes=2', '--node-rank=0', `--rendezvous=127.0.0.1:${await freePort()}`, '--run-dir=lonely'];
    const lonely = own(launch(place, [...flags, ...nodes]));
    await fires('CircletNodesMissing');
    lonely.child.kill('SIGTERM');
    await lonely.ended;

    const limits = ['--workers=2', '--min-dwell=0', '--max-failures=0', '--hang-timeout=5', '--coordinator-wait=600'];
    const first = own(serve(place, [...flags, ...limits, '--run-dir=run']));
    const address = await coordinatorFlagOf(first);
    const startWorker = (): RunningProgram =>
      own(worker(['join', address, '--threads=1', '--decoders=1', PLUGIN], { cwd: place.path }));
    const nextJoined = async (): Promise<number> => Number((await first.logged({ event: 'worker joined' }))['pid']);
    const joins = (): Promise<number> => {
      startWorker();
      return nextJoined();
    };
    // A file in place of the folder makes checkpoints fail, even for root.
    writeFileSync(join(place.path, 'run/checkpoints'), '');
    const killedPid = await joins();
    await fires('CircletWorkersMissing');
    await resolves('CircletNodesMissing');
    const slowPid = await joins();
    await resolves('CircletWorkersMissing');
    await fires('CircletCheckpointFailed');
    rmSync(join(place.path, 'run/checkpoints'));
    mkdirSync(join(place.path, 'run/checkpoints'), { recursive: true });

    await during(`slow-${slowPid}`, 'CircletStraggler', 'CircletInputTooSlow');
    await resolves('CircletStraggler');
    await during('black', 'CircletNotFinite');
    expect(await prometheus.query(firing('CircletEmbeddingsCollapsed'))).toEqual([]);
    await during('grey', 'CircletEmbeddingsCollapsed');
    await resolves('CircletEmbeddingsCollapsed');
    await during('stuck', 'CircletNothingMoves');
    await resolves('CircletNothingMoves');
    for (let count = 0; count < 120; count++)
      await (await fetch(`http://127.0.0.1:${port}/metrics`, { method: 'POST' })).text();
    await fires('CircletStrangers');

    // The replacement of a killed worker continues its series, although both workers change their ranks.
    const numSeries = 'count by (worker) ({job="circlet-workers", worker!=""})';
    await prometheus.untilTrue(`count(${numSeries} > 40 < 99) == 2`);
    kill(killedPid);
    await fires('CircletWorkerLost', 'CircletWorkersMissing');
    const replacementPid = await joins();
    await trainsWith(first, 2);
    await prometheus.untilTrue('resets(circlet_worker_steps_total[1h]) == 1');
    expect(await prometheus.query('count_over_time(circlet_worker_steps_total[1h])')).toHaveLength(2);

    // These workers are stopped before they load TensorFlow, and are then killed one by one.
    const doomed: number[] = [];
    for (let count = 0; count < 6; count++) startWorker();
    while (doomed.length < 6) {
      const pid = await nextJoined();
      kill(pid, 'SIGSTOP');
      doomed.push(pid);
    }
    for (const [index, pid] of doomed.entries()) {
      kill(pid);
      await prometheus.untilTrue(`circlet:workers_lost >= ${index + 2}`);
    }
    await fires('CircletWorkersLostAgainAndAgain');
    await expectAllQueriesAnswered(prometheus);

    first.child.kill('SIGKILL');
    await fires('CircletRunDied');
    const second = own(circlet(['take-over', 'run', JSON_LOG, PLUGIN, metricsFlag], { cwd: place.path }));
    await resolves('CircletRunDied');
    await second.logged({ event: 'checkpoint saved' });

    // Two workers cannot outvote each other, so a flipped bit ends the run.
    await during(`flip-${replacementPid}`, 'CircletReplicasDiffer', 'CircletRunFailed');
    expect((await second.ended).code).toBe(1);
    own(serve(place, ['--resume=run', PLUGIN, metricsFlag, '--workers=1', '--run-dir=resumed']));
    await prometheus.untilTrue(stateIs('run', 'resumed'));
    await prometheus.untilTrue('absent(ALERTS{run!="resumed"})');

    expect([...seen].sort()).toEqual(ALERTS.toSorted());
    expect(await prometheus.brokenRules()).toEqual([]);
  });

  it('fires nothing on either of two servers for a run that is resized, stopped, resumed and completed', async () => {
    using place = temporaryPlace();
    const port = await freePort();
    await using prometheus = await startPrometheus(place, port);
    using replicaPlace = temporaryPlace();
    await using replica = await startPrometheus(replicaPlace, port);
    const recipe = place.recipe({ steps: ENDLESS, checkpointEvery: ENDLESS });
    // At the recipe's own rate, this tiny model collapses for some steps, which a scrape may see.
    const flags = [`--metrics-port=${port}`, '--skip-embeddings', '--lr=0.0000001'];
    await using first = launch(place, [`--recipe=${recipe}`, '--workers=2', '--run-dir=first', ...flags]);
    await prometheus.untilTrue('count(circlet_worker_steps_total > 0) == 2');
    await prometheus.untilTrue(
      'circlet_run_info{recipe="tiny", loss="pair-circle", gamma="80", margin="0.4", version!=""}',
    );

    const origin = `http://127.0.0.1:${port}`;
    const buckets = /^circlet_worker_phase_duration_seconds_bucket\{worker="[^"]+\/1",.*rank="\d"/m;
    await until(
      'the detail of a worker',
      () => getText(`${origin}/metrics/workers`),
      (page) => buckets.test(page),
    );
    const targets = JSON.parse(await getText(`${origin}/sd`)) as { targets: string[] }[];
    const relayed = ['/metrics', '/metrics/workers', '/metrics/workers?detail=false'].map((path) => origin + path);
    const pages = await Promise.all(
      [...relayed, ...targets.map(({ targets: [at] }) => `http://${at}/metrics`)].map((url) => getText(url)),
    );
    for (const input of pages) {
      const checked = spawnSync('promtool', ['check', 'metrics'], { input, encoding: 'utf8', timeout: DEADLINE_MS });
      expect([checked.status, checked.stdout, checked.stderr]).toEqual([0, '', '']);
    }
    expect(pages).toHaveLength(5);

    kill((workersOf(first)[1] as LiveProcess).pid, 'SIGTERM');
    await trainsWith(first, 1);
    await prometheus.untilTrue('circlet_workers_wanted == 1 and circlet_workers_connected == 1');
    const steps = await stop(first);
    await prometheus.untilTrue(stateIs('first', 'stopped'));
    await using second = launch(place, [
      '--resume=first',
      '--workers=1',
      `--steps=${steps + 3}`,
      '--run-dir=second',
      ...flags,
    ]);
    await succeeded(second);

    // A busy machine makes a real straggler or a slow input, and a tiny model mostly waits for its all-reduce.
    const others = 'alertname!~"CircletStraggler|CircletInputTooSlow|CircletNetworkTooSlow"';
    for (const server of [prometheus, replica]) {
      await server.untilTrue(`${stateIs('second', 'complete')} and on () up{job="circlet-coordinator"} == 0`);
      expect(await server.query(`count_over_time(ALERTS{${others}, alertstate="firing"}[1h])`)).toEqual([]);
      // No alert is pending either, so none would fire later.
      await server.untilTrue(`absent_over_time(ALERTS{${others}}[3s])`);
    }
  });

  it('accepts the configuration, and fires within three minutes with the shipped windows', () => {
    const promtool = (...args: string[]): string =>
      execFileSync('promtool', args, { cwd: DEPLOY, encoding: 'utf8', stdio: 'pipe', timeout: DEADLINE_MS });
    expect(promtool('check', 'config', 'prometheus.yml')).toContain('SUCCESS');
    expect(promtool('check', 'config', '--syntax-only', '../kubernetes/prometheus.yml')).toContain('SUCCESS');
    expect(promtool('test', 'rules', 'rules/circlet.test.yml')).toContain('SUCCESS');
  });

  it.each([
    ['is younger than the window', '_x17 840+120x3', '_x17 0+120x3'],
    ['has gone back to a checkpoint', '0+120x15 720+120x4', '0+120x20'],
  ])('shows the time left of a run that %s', (_what, step, steps_total) => {
    using place = temporaryPlace();
    const query = queries.find((each) => /steps_planned.*deriv/.test(each))!.replaceAll(/\{run.*?"\}/g, '');
    const series = Object.entries({ step, steps_total, steps_planned: '2000x20' });
    const test = {
      interval: '1m',
      input_series: series.map(([name, values]) => ({ series: `circlet_${name}`, values })),
      // 800 steps are left, at two a second.
      promql_expr_test: [{ expr: `round(${query})`, eval_time: '20m', exp_samples: [{ labels: '{}', value: 400 }] }],
    };
    writeFileSync(join(place.path, 'test.yml'), JSON.stringify({ tests: [test] }));
    const { stdout, stderr } = spawnSync('promtool', ['test', 'rules', 'test.yml'], {
      cwd: place.path,
      encoding: 'utf8',
    });
    expect(stdout + stderr).toContain('SUCCESS');
  });
});
