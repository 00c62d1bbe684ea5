import { hostname } from 'node:os';
import { Registry } from 'prom-client';
import { describe, expect, it } from 'vitest';
import type { MemberState } from '../src/cluster/membership/state.ts';
import { scrapeTargets } from '../src/cluster/telemetry/scrape-targets.ts';
import { workerTotals } from '../src/cluster/telemetry/worker-totals.ts';

const of = (metric: string, value: number, ...labels: string[]) => ({ metric, labels, value });

async function lines(registry: Registry): Promise<string[]> {
  return (await registry.metrics()).split('\n').filter((line) => line !== '' && !line.startsWith('#'));
}

describe('totals over workers', () => {
  it('sum counters and gauges, and take the mean or maximum where specified', async () => {
    const registry = new Registry();
    const totals = workerTotals(registry);
    totals.receive('a 1', {
      totals: [
        of('circlet_workers_waiting_seconds_total', 1, 'data'),
        of('circlet_workers_resident_bytes', 100),
        of('circlet_workers_gpu_utilization_ratio', 1),
        of('circlet_workers_gpu_utilization_ratio', 0.5),
        of('circlet_workers_gpu_temperature_celsius', 60),
        of('circlet_workers_edge_waiting_seconds_total', 3, '1', '0'),
      ],
    });
    totals.receive('b 2', {
      totals: [
        of('circlet_workers_waiting_seconds_total', 2, 'data'),
        of('circlet_workers_resident_bytes', 50),
        of('circlet_workers_gpu_utilization_ratio', 0),
        of('circlet_workers_gpu_temperature_celsius', 70),
      ],
    });
    expect(await lines(registry)).toEqual([
      'circlet_workers_waiting_seconds_total{for="data"} 3',
      'circlet_workers_edge_waiting_seconds_total{from="1",to="0"} 3',
      'circlet_workers_flops_total 0',
      'circlet_workers_hardware_limit_flops 0',
      'circlet_workers_broken_images 0',
      'circlet_workers_resident_bytes 150',
      'circlet_workers_cpu_seconds_total 0',
      'circlet_workers_gpu_utilization_ratio 0.5',
      'circlet_workers_gpu_temperature_celsius 70',
    ]);
  });

  it("count a departed worker's counters once, even if it reconnects", async () => {
    const registry = new Registry();
    const totals = workerTotals(registry);
    const seconds = async () =>
      (await lines(registry)).find((line) => line.startsWith('circlet_workers_cpu_seconds_total'));
    const memory = async () =>
      (await lines(registry)).find((line) => line.startsWith('circlet_workers_resident_bytes'));
    const tell = (process: string, value: number): void =>
      totals.receive(process, {
        totals: [of('circlet_workers_cpu_seconds_total', value), of('circlet_workers_resident_bytes', value)],
      });
    tell('a 1', 5);
    tell('b 1', 7);
    totals.gone('a 1');
    expect([await seconds(), await memory()]).toEqual([
      'circlet_workers_cpu_seconds_total 12',
      'circlet_workers_resident_bytes 7',
    ]);
    tell('a 1', 6);
    expect([await seconds(), await memory()]).toEqual([
      'circlet_workers_cpu_seconds_total 13',
      'circlet_workers_resident_bytes 13',
    ]);
    // However many came and went.
    for (let pid = 2; pid < 1_000; pid++) {
      tell(`c ${pid}`, 1);
      totals.gone(`c ${pid}`);
    }
    expect(await seconds()).toBe(`circlet_workers_cpu_seconds_total ${13 + 998}`);
  });

  it('keep a negative gauge', async () => {
    const registry = new Registry();
    expect(
      workerTotals(registry).receive('a 1', { totals: [of('circlet_workers_gpu_temperature_celsius', -5)] }),
    ).toEqual([]);
    expect(await lines(registry)).toContain('circlet_workers_gpu_temperature_celsius -5');
  });

  it('leave out unknown metrics and labels, invalid values and excess series, with one warning each', async () => {
    const registry = new Registry();
    const totals = workerTotals(registry);
    const edges = Array.from({ length: 5_000 }, (_, rank) =>
      of('circlet_workers_edge_waiting_seconds_total', 1, String(rank), '0'),
    );
    const report = {
      totals: [
        of('constructor', 1),
        of('circlet_steps_total', 1),
        of('circlet_workers_flops_total', NaN),
        of('circlet_workers_flops_total', -1),
        of('circlet_workers_waiting_seconds_total', 1),
        of('circlet_workers_waiting_seconds_total', 1, 'x'.repeat(100)),
        ...edges,
      ],
    };
    const warnings = [/constructor/, /flops_total.*NaN/, /0 labels instead of 1/, /4096 series/];
    expect(totals.receive('a 1', report)).toEqual(warnings.map((pattern): unknown => expect.stringMatching(pattern)));
    expect(totals.receive('a 1', report)).toEqual([]);
    const page = await lines(registry);
    expect(page.filter((line) => line.startsWith('circlet_workers_edge'))).toHaveLength(4_096);
    expect(page).toContain('circlet_workers_flops_total 0');
    expect(page.some((line) => /steps_total|waiting_seconds_total\{for/.test(line))).toBe(false);
  });
});

describe('scrape targets', () => {
  const member = (id: string, host = 'host'): MemberState => ({ id, join: { host, slot: -1 } }) as MemberState;

  it('list the current workers at reachable addresses', () => {
    const targets = scrapeTargets();
    expect(targets.list([member('a')])).toEqual([]);
    targets.register('a', 'http://127.0.0.1:1234/metrics');
    targets.register('b', 'https://0.0.0.0:9/metrics');
    targets.register('c', 'nonsense');
    const group = (target: string, scheme: string, host: string) => ({
      targets: [target],
      labels: { __scheme__: scheme, __metrics_path__: '/metrics', host, instance: `${host}/0`, worker: `${host}/0` },
    });
    expect(targets.list([member('a'), member('b', 'far'), member('c')])).toEqual([
      group('127.0.0.1:1234', 'http', 'host'),
      group('far:9', 'https', 'far'),
    ]);
    expect(targets.list([member('b', 'far')])).toEqual([group('far:9', 'https', 'far')]);
    // A worker that is gone is no longer listed.
    expect(targets.list([member('a')])).toEqual([]);
  });

  it('are relayed by the coordinator where the reader cannot reach the loopback of a worker', () => {
    const targets = scrapeTargets();
    ['near', 'far'].forEach((id) => targets.register(id, 'http://127.0.0.1:1234/metrics'));
    const members = [member('near', hostname()), member('far', 'far')];
    const listed = (origin: string) => targets.list(members, new URL(origin)).map((group) => group.targets[0]);
    expect(listed('http://127.0.0.1:9464')).toEqual(['127.0.0.1:1234', '127.0.0.1:9464']);
    expect(listed('https://head:9464')).toEqual(['head:9464', 'head:9464']);
    expect(targets.list(members, new URL('https://head:9464'))[1]?.labels).toEqual({
      ...{ __scheme__: 'https', __metrics_path__: '/metrics/worker', __param_id: 'far' },
      ...{ host: 'far', instance: 'far/0', worker: 'far/0' },
    });
  });

  it('give a worker the name of the one that it replaces on its host', () => {
    const targets = scrapeTargets();
    const namesOf = (...members: MemberState[]) => members.map(targets.nameOf(members));
    const [a, b, c, d] = [member('a'), member('b'), member('c', 'far'), member('d')] as const;
    expect(namesOf(a, b, c)).toEqual(['host/0', 'host/1', 'far/0']);
    expect(namesOf(b, c, d)).toEqual(['host/1', 'far/0', 'host/0']);
  });
});
