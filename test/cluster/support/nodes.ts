import { execFileSync, spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, readdirSync, readFileSync, readlinkSync, writeFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { until } from '../../e2e/support/deadline.ts';
import type { Place } from '../../e2e/support/place.ts';
import {
  entries,
  kill,
  type LiveProcess,
  type ProgramOptions,
  type RunningProgram,
  start,
} from '../../e2e/support/program.ts';
import type { Shell } from '../../e2e/support/status.ts';

/** A host of its own, made of namespaces. It reaches the other node and nothing else. */
export interface Node {
  readonly name: string;
  readonly address: string;
  /** Where the test sees the folder that is `runs` in this node. The other node does not see it there. */
  readonly disk: string;
  /** Starts a program in the place's folder, with `circlet` on the PATH. */
  start(command: readonly string[], env?: ProgramOptions['env']): RunningProgram;
  /** Runs a program that must succeed, and returns its standard output. */
  run(command: readonly string[], env?: ProgramOptions['env']): Promise<string>;
  /** The processes in this node whose command line matches. */
  processes(pattern: RegExp): LiveProcess[];
}

/** Disposing ends every process in both nodes. */
export interface Nodes extends AsyncDisposable {
  readonly a: Node;
  readonly b: Node;
}

const CIRCLET_PROCESSES = /(apps|packages|@circlet)\/(?:[^/]+\/)?[^/]+\/(dist|bin)\//;

export function pathOf(program: string): string | undefined {
  return (process.env['PATH'] ?? '')
    .split(delimiter)
    .map((folder) => join(folder, program))
    .find(existsSync);
}

/** Says why a test with two nodes and these programs cannot run here, or returns an empty text. */
export function whyNot(...programs: string[]): string {
  const missing = ['ip', 'nsenter', ...programs].filter((program) => pathOf(program) === undefined);
  if (missing.length > 0) return `${missing.join(', ')} not found; .ci/tools installs them`;
  return spawnSync('unshare', ['--net', '--mount', '--uts', 'true']).status === 0 ? '' : 'making namespaces needs root';
}

export async function twoNodes(place: Place, names: readonly [string, string] = ['hosta', 'hostb']): Promise<Nodes> {
  const bin = join(place.path, 'bin');
  [bin, join(place.path, 'runs')].forEach((folder) => mkdirSync(folder));
  writeFileSync(join(bin, 'circlet'), `#!/bin/sh\nexec '${process.execPath}' '${entries.circlet}' "$@"\n`, {
    mode: 0o755,
  });
  const addresses = ['10.77.0.1', '10.77.0.2'];
  const started: RunningProgram[] = [];
  const makeNode = async (name: string, index: number): Promise<Node & { readonly pid: number }> => {
    const disk = join(place.path, `disk-${index}`);
    mkdirSync(disk);
    // As on Debian and Ubuntu, a host's own name resolves to 127.0.1.1.
    const hosts = names.map(
      (other, at) => `${at === index ? '127.0.1.1' : addresses[at]} ${other} ${other.split('.')[0]}\n`,
    );
    writeFileSync(`${disk}.hosts`, ['127.0.0.1 localhost\n', ...hosts].join(''));
    const setUp = [
      ...[
        `hostname ${name.split('.')[0]}`,
        'ip link set lo up',
        `mount --bind ${disk}.hosts /etc/hosts`,
        `mount --bind ${disk} runs`,
      ],
      ...['/run', '/mnt', '/var/cache', '/dev/shm'].map((folder) => `mount -t tmpfs none ${folder}`),
      ...['echo ready', 'exec sleep infinity'],
    ];
    const holder = start('unshare', ['--net', '--mount', '--uts', 'sh', '-c', setUp.join(' && ')], { cwd: place.path });
    started.push(holder);
    await holder.printed(/ready/);
    const namespace = readlinkSync(`/proc/${holder.pid}/ns/net`);
    const enter = ['-t', String(holder.pid), '-n', '-m', '-u', 'sh', '-c', 'cd "$0" && exec "$@"', place.path];
    const startIn: Node['start'] = (command, env) => {
      const PATH = `${bin}${delimiter}${process.env['PATH']}`;
      return start('nsenter', [...enter, ...command], { cwd: place.path, env: { PATH, ...env } });
    };
    return {
      ...{ name, disk, pid: holder.pid, address: addresses[index] as string, start: startIn },
      async run(command, env) {
        const { code, stdout, stderr } = await startIn(command, env).ended;
        if (code !== 0) throw new Error(`\`${command.join(' ')}\` exited with ${code}:\n${stdout}${stderr}`);
        return stdout;
      },
      processes: (pattern) => processesIn(namespace).filter(({ command }) => pattern.test(command)),
    };
  };
  const [a, b] = [await makeNode(names[0], 0), await makeNode(names[1], 1)];
  const ip = (pid: number, args: string): unknown =>
    execFileSync('nsenter', ['-t', String(pid), '-n', 'ip', ...args.split(' ')]);
  ip(a.pid, `link add eth0 type veth peer name eth0 netns ${b.pid}`);
  for (const { pid, address } of [a, b])
    [`addr add ${address}/24 dev eth0`, 'link set eth0 up'].forEach((args) => ip(pid, args));
  return {
    a,
    b,
    async [Symbol.asyncDispose]() {
      const killAll = (): number => [a, b].flatMap((node) => node.processes(/./)).map(({ pid }) => kill(pid)).length;
      await until('the nodes to be empty', killAll, (count) => count === 0);
      await Promise.all(started.map((holder) => holder.ended));
    },
  };
}

export function shellOn(node: Node): Shell {
  return (args) => node.start(['circlet', ...args]).ended;
}

/** Waits until no process of Circlet is left in either node. */
export async function untilIdle({ a, b }: Nodes): Promise<void> {
  const left = (): LiveProcess[] => [a, b].flatMap((node) => node.processes(CIRCLET_PROCESSES));
  await until('all processes of Circlet to exit', left, (all) => all.length === 0);
}

function processesIn(namespace: string): LiveProcess[] {
  return readdirSync('/proc').flatMap((name) => {
    try {
      if (!/^\d+$/.test(name) || readlinkSync(`/proc/${name}/ns/net`) !== namespace) return [];
      return { pid: Number(name), command: readFileSync(`/proc/${name}/cmdline`, 'utf8').replaceAll('\0', ' ') };
    } catch {
      return []; // It has just ended.
    }
  });
}
