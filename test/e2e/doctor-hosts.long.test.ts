import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { type LinkedHosts, startLinkedHosts, whyNoLinkedHosts } from '../../tools/bench/src/links/linked-hosts.ts';
import { expectFinding, type Finding, ofCheck } from './support/findings.ts';
import { temporaryPlace } from './support/place.ts';
import { entries, start, workspace } from './support/program.ts';

const obstacle = await whyNoLinkedHosts();

describe.skipIf(obstacle !== null)(
  `circlet doctor between hosts${obstacle === null ? '' : ` (not here: ${obstacle})`}`,
  () => {
    const script = join(import.meta.dirname, 'support/doctor-host.mjs');

    async function inside(hosts: LinkedHosts, host: number, ...command: readonly [string, ...string[]]): Promise<void> {
      const [file, ...args] = command;
      const [own, ...rest] = hosts.on(host, file, args);
      await using program = start(own, rest, { cwd: workspace });
      const { code, stderr } = await program.ended;
      expect({ command, code, stderr }).toEqual({ command, code: 0, stderr: '' });
    }

    /** All doctors at once, the first one leading; each one's findings or what it died of. */
    async function examine(
      hosts: LinkedHosts,
      parts: readonly object[],
    ): Promise<{ readonly findings: Finding[]; readonly stderr: string }[]> {
      return Promise.all(
        parts.map(async (part, host) => {
          const role =
            host === 0
              ? { bind: `tcp://${hosts.addresses[0]}:7000`, numHosts: parts.length }
              : { peer: `tcp://${hosts.addresses[0]}:7000` };
          const [file, ...args] = hosts.on(host, process.execPath, [script, JSON.stringify({ ...role, ...part })]);
          await using program = start(file, args, { cwd: workspace });
          const { stdout, stderr } = await program.ended;
          return { findings: stdout === '' ? [] : (JSON.parse(stdout) as Finding[]), stderr };
        }),
      );
    }

    it('passes identical hosts on equal links, and reports to all of them', async () => {
      await using hosts = await startLinkedHosts(3);
      await hosts.limit(400);
      const all = await examine(hosts, [{}, {}, {}]);
      const findings = all[0]?.findings ?? [];
      expect(all.map((one) => one.findings)).toEqual([findings, findings, findings]);
      expect(findings.filter(({ severity }) => severity === 'error')).toEqual([]);
      expectFinding(findings, 'address', 'ok', '10.99.0.3', 'eth0');
      // 400 Mbit/s are 50 MB/s, and a token bucket lets a burst through first. A busy machine sends less, so only the upper bound holds.
      const rates = ofCheck(findings, 'bandwidth').flatMap(({ text }) => [...text.matchAll(/([\d.]+) ([kMG])B\/s/g)]);
      expect(rates.length).toBeGreaterThan(0);
      for (const [rate, value, prefix] of rates)
        expect(prefix === 'k' || (prefix === 'M' && Number(value) < 70), rate).toBe(true);
      expectFinding(findings, 'versions', 'ok', '0.1.0', '2.22.1');
      expectFinding(findings, 'clock', 'ok');
    });

    it('names the direction that a firewall drops, the slow link, the other release and the bridge of containers', async () => {
      await using hosts = await startLinkedHosts(4);
      await hosts.limit(400);
      // What host 1 sends to this address of host 3 arrives nowhere; the way back uses another one.
      await inside(hosts, 3, 'ip', 'address', 'add', '10.99.0.44/24', 'dev', 'eth0');
      await inside(hosts, 1, 'ip', 'neighbour', 'add', '10.99.0.44', 'lladdr', '02:00:00:00:00:99', 'dev', 'eth0');
      await inside(
        hosts,
        2,
        'tc',
        'qdisc',
        'replace',
        'dev',
        'eth0',
        'root',
        'tbf',
        'rate',
        '8mbit',
        'burst',
        '64kb',
        'latency',
        '50ms',
      );
      await inside(hosts, 0, 'ip', 'link', 'add', 'docker0', 'type', 'veth', 'peer', 'name', 'inner');
      await inside(hosts, 0, 'ip', 'link', 'set', 'docker0', 'up');
      await inside(hosts, 0, 'ip', 'link', 'set', 'inner', 'up');
      await inside(hosts, 0, 'ip', 'address', 'add', '172.17.0.1/16', 'dev', 'docker0');
      const all = await examine(hosts, [
        {},
        { card: { tensorflow: '2.20.0' } },
        { card: { name: 'slow', circlet: '0.0.9' } },
        {
          host: '10.99.0.44',
          card: { name: 'walled', findings: [{ check: 'memory', severity: 'error', text: 'too little' }] },
        },
      ]);
      const findings = all[0]?.findings ?? [];
      expect(ofCheck(findings, 'reachability')).toMatchObject([
        { severity: 'error', text: expect.stringMatching(/10\.99\.0\.2\b.*10\.99\.0\.44/) as string },
      ]);
      expectFinding(findings, 'bandwidth', 'warning', 'slow (10.99.0.3)');
      expectFinding(findings, 'versions', 'error', '0.1.0', '0.0.9', 'slow (10.99.0.3)');
      expectFinding(findings, 'versions', 'error', '2.22.1', '2.20.0', '10.99.0.2');
      expectFinding(findings, 'address', 'ok', '10.99.0.1', 'docker0');
      expectFinding(findings, 'memory', 'error', 'walled (10.99.0.44)', 'too little');
      // Whoever is told so by the first has it too.
      expect(all[3]?.findings).toEqual(findings);
    });

    it('distinguishes lost full-size packets from unreachable hosts', async () => {
      await using hosts = await startLinkedHosts(2);
      // As a tunnel with a smaller MTU on the way does: host 1 announces segments that its link does not take.
      await inside(hosts, 0, 'ip', 'link', 'set', 'dev', 'eth0', 'gso_max_segs', '1');
      await inside(hosts, 1, 'ip', 'link', 'set', 'dev', 'eth0', 'mtu', '1300');
      await inside(
        hosts,
        1,
        'ip',
        'route',
        'change',
        '10.99.0.0/24',
        'dev',
        'eth0',
        'src',
        '10.99.0.2',
        'advmss',
        '1460',
      );
      const [{ findings } = { findings: [] }] = await examine(hosts, [{}, {}]);
      expect(ofCheck(findings, 'reachability')).toEqual([]);
      expectFinding(findings, 'mtu', 'warning', '1500', '1300');
      expectFinding(findings, 'mtu', 'error', '10.99.0.1', '10.99.0.2');
    });

    it('reports a host that never joins, and a peer address where no doctor listens', async () => {
      await using hosts = await startLinkedHosts(2);
      const elsewhere = { peer: `tcp://${hosts.addresses[0]}:7001`, patienceMs: 500 };
      const [lead, guest] = await examine(hosts, [{ patienceMs: 1_500 }, elsewhere]);
      expectFinding(lead?.findings ?? [], 'hosts', 'error', '10.99.0.1', '--peer');
      expect(guest?.stderr).toContain('CIRCLET_COORDINATOR_PEER_UNREACHABLE');
      expect(guest?.stderr).toContain('tcp://10.99.0.1:7001');
    });

    it("runs from the command line, and shows one host's problem on all hosts", async () => {
      await using hosts = await startLinkedHosts(2);
      using place = temporaryPlace();
      const run = (host: number, ...flags: string[]) => {
        const own = [entries.circlet, 'doctor', `--runs=${place.path}`, ...flags];
        const [file, ...args] = hosts.on(host, process.execPath, own);
        return start(file, args, { cwd: place.path, env: { CIRCLET_TENSORFLOW_DIR: place.path } });
      };
      await using first = run(0, `--bind=tcp://${hosts.addresses[0]}:7000`);
      await using second = run(1, `--peer=tcp://${hosts.addresses[0]}:7000`);
      for (const { code, stdout, stderr } of await Promise.all([first.ended, second.ended])) {
        expect({ code, stderr }).toEqual({ code: 1, stderr: '' });
        expect(stdout).toMatch(/^ok +hosts /m);
        expect(stdout).toMatch(/^error +tensorflow +\S+ \(10\.99\.0\.1\).*CIRCLET_TENSORFLOW_DIR/m);
        expect(stdout).toMatch(/^error +tensorflow +\S+ \(10\.99\.0\.2\).*CIRCLET_TENSORFLOW_DIR/m);
        expect(stdout).toMatch(/^(ok|warning) +bandwidth /m);
      }
    });
  },
);
