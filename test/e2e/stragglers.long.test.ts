import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { findStraggler } from '../../apps/coordinator/src/cluster/health/stragglers/find-straggler.ts';
import { accumulateTimings, emptyTimings } from '../../apps/coordinator/src/cluster/health/stragglers/rank-timings.ts';
import { startLinkedHosts, whyNoLinkedHosts } from '../../tools/bench/src/links/linked-hosts.ts';
import { getText, until } from './support/deadline.ts';
import type { RunEvent } from './support/events.ts';
import { temporaryPlace } from './support/place.ts';
import { kill, type LiveProcess, start, workspace } from './support/program.ts';
import { ENDLESS } from './support/recipe.ts';
import { launch, originOf, recorded, reportOf, stop, workersOf } from './support/runs.ts';

const obstacle = await whyNoLinkedHosts();

it('a worker is named while its images come slowly, and while it computes slowly, in the log and in the report', async () => {
  using place = temporaryPlace();
  const recipe = place.recipe({ steps: ENDLESS, checkpointEvery: ENDLESS });
  await using program = launch(place, [`--recipe=${recipe}`, '--workers=2', '--run-dir=run']);
  await program.logged({ event: 'step' });
  const slow = (workersOf(program)[1] as LiveProcess).pid;
  const decoders = readFileSync(`/proc/${slow}/task/${slow}/children`, 'utf8').trim().split(' ').map(Number);
  const metricsUrl = `${await originOf(program)}/metrics`;
  const stragglerMetric = async (): Promise<string[]> =>
    (await getText(metricsUrl)).match(/^circlet_straggler\{.*/gm) ?? [];

  const named = async (pids: readonly number[], turn: Turn, cause: string): Promise<RunEvent> => {
    using _slowed = inTurns(pids, turn);
    const labels = `straggler="1",cause="${cause}"`;
    await until(
      `a metric with ${labels}`,
      stragglerMetric,
      (lines) => lines.some((line) => line.includes(labels)),
      250,
    );
    return await recorded(place, 'run', program, { event: 'straggler', rank: 1, cause });
  };
  // Four batches are ready when the decoders stop, so a turn has about as many steps as one comparison of the ranks needs.
  const input = await named(decoders, { stoppedMs: 2_000, runningMs: 50 }, 'input');
  const compute = await named([slow], { stoppedMs: 200, runningMs: 50 }, 'compute');
  await stop(program);

  // A busy machine makes stragglers of its own, which are rightly reported too.
  for (const { rank, cause, text, firstStep } of [input, compute]) {
    expect(program.log).toContainEqual(
      expect.objectContaining({ event: 'warning', text: expect.stringContaining(String(text)) as string }),
    );
    const lastStep: unknown = cause === 'input' ? expect.any(Number) : expect.toBeOneOf([null, expect.any(Number)]);
    expect(reportOf(program)?.['stragglers']).toContainEqual({ rank, cause, text, firstStep, lastStep });
  }
});

interface Turn {
  readonly stoppedMs: number;
  readonly runningMs: number;
}

/** Stops processes and lets them go on again and again. */
function inTurns(pids: readonly number[], { stoppedMs, runningMs }: Turn): Disposable {
  const all = (signal: NodeJS.Signals): void => pids.forEach((pid) => kill(pid, signal));
  let timer: NodeJS.Timeout;
  const stop = (): void => {
    all('SIGSTOP');
    timer = setTimeout(goOn, stoppedMs);
  };
  const goOn = (): void => {
    all('SIGCONT');
    timer = setTimeout(stop, runningMs);
  };
  stop();
  return {
    [Symbol.dispose]() {
      clearTimeout(timer);
      all('SIGCONT');
    },
  };
}

describe.skipIf(obstacle !== null)(`edges${obstacle === null ? '' : ` (not here: ${obstacle})`}`, () => {
  // At 20 Mbit/s a step takes 0.8 s, which is long beside the pauses of a rank on a busy machine.
  const SECONDS = 6;

  async function pacesOf(rates: readonly string[]): Promise<Parameters<typeof findStraggler>[0]> {
    await using hosts = await startLinkedHosts(rates.length);
    for (const [host, rate] of rates.entries()) {
      // Only the traffic to the next host is limited. Delayed acknowledgements would slow the link from the previous host too.
      const next = hosts.addresses[(host + 1) % rates.length];
      for (const command of [
        'qdisc add dev eth0 root handle 1: htb',
        `class add dev eth0 parent 1: classid 1:1 htb rate ${rate} burst 128kb cburst 128kb`,
        `filter add dev eth0 parent 1: protocol ip u32 match ip dst ${next} flowid 1:1`,
      ]) {
        const [file, ...args] = hosts.on(host, 'tc', command.split(' '));
        await using program = start(file, args, { cwd: workspace });
        expect(await program.ended).toMatchObject({ code: 0 });
      }
    }
    const ranks = rates.map((_, rank) => {
      const script = join(import.meta.dirname, 'support/edge-rank.mjs');
      const [file, ...args] = hosts.on(rank, process.execPath, [
        script,
        hosts.addresses[rank] as string,
        String(SECONDS),
      ]);
      return start(file, args, { cwd: workspace });
    });
    try {
      const greetings = await Promise.all(ranks.map((rank) => rank.printed(/\{"endpoints.*\}\n/)));
      const endpoints = greetings.map(([line]) => (JSON.parse(line) as { endpoints: string[] }).endpoints);
      ranks.forEach((program, rank) => program.type(`${JSON.stringify({ rank, endpoints })}\n`));
      const told = await Promise.all(ranks.map((rank) => rank.printed(/\{"edges.*\}\n/)));
      return told.map(([line], rank) => {
        const load = { load: 0, cores: 2, cpuPressure: -1, cpuSteal: -1 };
        const own = JSON.parse(line) as {
          edges: { to: number; share: number }[];
          seconds: number;
          exchangedBytes: number;
          steps: number;
        };
        return accumulateTimings(emptyTimings(rank, `host${rank}`), {
          ...own,
          ...load,
          lastStep: own.steps,
          dataSeconds: 0,
          computeSeconds: 0.1,
        });
      });
    } finally {
      await Promise.all(ranks.map((rank) => rank[Symbol.asyncDispose]()));
    }
  }

  it('names the slowest of three links with its hosts', async () => {
    const verdict = findStraggler(await pacesOf(['400mbit', '20mbit', '400mbit']));
    expect(verdict).toMatchObject({ rank: 1, who: 'edge 1→2', cause: 'network' });
    expect(verdict?.text).toMatch(/host1.*host2/);
  });

  it('names no link if all are equally fast', async () => {
    expect(findStraggler(await pacesOf(['20mbit', '20mbit', '20mbit']))).toBeNull();
  });
});
