import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { promisify } from 'node:util';

/**
 * Simulated hosts, which are network namespaces with a rate-limited link each to a common bridge. They need Linux,
 * root, iproute2 and util-linux. A child process holds each namespace and exits with this one, so nothing is left
 * behind and the machine's own network is untouched.
 */
export interface LinkedHosts extends AsyncDisposable {
  readonly addresses: readonly string[];
  /** Returns the command line that runs a command on a host. */
  on(host: number, command: string, args: readonly string[]): readonly [string, ...string[]];
  /** Limits all links to this rate, in both directions. */
  limit(megabits: number): Promise<void>;
}

/** Each host's network interface has this name. */
export const LINK_NAME = 'eth0';

/** The token bucket's burst must exceed the kernel's offloaded segments of 64 KiB. */
const BURST = '128kb';
/** A link's queue holds this much time's worth of data. */
const QUEUE = '50ms';

const run = promisify(execFile);

/** Returns the reason why this machine cannot simulate hosts, or null if it can. */
export async function whyNoLinkedHosts(): Promise<string | null> {
  if (process.platform !== 'linux') return `network namespaces are Linux's, this is ${process.platform}`;
  if (process.getuid?.() !== 0) return 'only root may make network namespaces';
  try {
    await using hosts = await startLinkedHosts(1);
    await hosts.limit(1000);
    return null;
  } catch (error) {
    return error instanceof Error ? (error.message.trim().split('\n').at(-1) ?? error.message) : String(error);
  }
}

/** Throws that reason, if there is one. */
export async function assertHostsLinked(): Promise<void> {
  const obstacle = await whyNoLinkedHosts();
  if (obstacle !== null) throw new Error(`no rate-limited links between hosts can be made here: ${obstacle}`);
}

/** Creates the hosts. If that fails, it removes whatever it has created and throws. */
export async function startLinkedHosts(count: number): Promise<LinkedHosts> {
  const sleepers: ChildProcess[] = [];
  const dispose = async (): Promise<void> => {
    await Promise.all(
      sleepers.map(async (sleeper) => {
        if (sleeper.exitCode !== null || sleeper.signalCode !== null) return;
        const ended = once(sleeper, 'exit');
        sleeper.stdin?.end();
        await ended;
      }),
    );
  };
  const namespace = async (): Promise<number> => {
    const sleeper = await startSleeper();
    sleepers.push(sleeper);
    return sleeper.pid as number;
  };
  try {
    const hub = await namespace();
    await inside(hub, 'ip', 'link', 'add', 'switch0', 'type', 'bridge');
    await inside(hub, 'ip', 'link', 'set', 'switch0', 'up');
    const hosts: number[] = [];
    while (hosts.length < count) {
      const host = await namespace();
      const port = `port${hosts.length}`;
      await inside(hub, 'ip', 'link', 'add', port, 'type', 'veth', 'peer', 'name', LINK_NAME, 'netns', String(host));
      await inside(hub, 'ip', 'link', 'set', port, 'master', 'switch0', 'up');
      await inside(host, 'ip', 'address', 'add', `${addressOf(hosts.length)}/24`, 'dev', LINK_NAME);
      await inside(host, 'ip', 'link', 'set', 'lo', 'up');
      await inside(host, 'ip', 'link', 'set', LINK_NAME, 'up');
      hosts.push(host);
    }
    return {
      addresses: hosts.map((_, index) => addressOf(index)),
      on: (host, command, args) => ['nsenter', namespaceOf(hosts[host] as number), command, ...args],
      async limit(megabits) {
        const bucket = ['root', 'tbf', 'rate', `${megabits}mbit`, 'burst', BURST, 'latency', QUEUE];
        for (const [index, host] of hosts.entries()) {
          await inside(host, 'tc', 'qdisc', 'replace', 'dev', LINK_NAME, ...bucket);
          await inside(hub, 'tc', 'qdisc', 'replace', 'dev', `port${index}`, ...bucket);
        }
      },
      [Symbol.asyncDispose]: dispose,
    };
  } catch (error) {
    await dispose();
    throw error;
  }
}

function addressOf(host: number): string {
  return `10.99.0.${host + 1}`;
}

function namespaceOf(pid: number): string {
  return `--net=/proc/${pid}/ns/net`;
}

async function inside(pid: number, command: string, ...args: readonly string[]): Promise<void> {
  await run('nsenter', [namespaceOf(pid), command, ...args]);
}

/** Starts a process that holds a new network namespace until its stdin closes. */
async function startSleeper(): Promise<ChildProcess> {
  const sleeper = spawn('unshare', ['--net', 'sh', '-c', 'echo ready; exec cat'], { stdio: ['pipe', 'pipe', 'pipe'] });
  const words: string[] = [];
  sleeper.stderr.setEncoding('utf8').on('data', (text: string) => words.push(text));
  const failed = new Promise<never>((_, reject) => {
    sleeper.once('error', (error) => reject(new Error(`unshare cannot be started: ${error.message}`)));
    sleeper.once('close', () => reject(new Error(words.join('') || 'no network namespace could be made')));
  });
  failed.catch(() => undefined);
  await Promise.race([once(sleeper.stdout, 'data'), failed]);
  return sleeper;
}
