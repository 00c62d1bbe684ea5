import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { until } from '../../e2e/support/deadline.ts';
import type { Place } from '../../e2e/support/place.ts';
import { kill, type LiveProcess } from '../../e2e/support/program.ts';
import { type Node, type Nodes, pathOf } from './nodes.ts';

/** All processes of an ssh login inherit this variable. */
const LOGIN_MARK = 'TEST_SSH_LOGIN=1';

export interface SshServers {
  /**
   * Ends sshd and all that was started through it, as systemd does at a shutdown: with SIGTERM to every process, and
   * SIGKILL once Circlet's have exited. What the test itself has started in the node stays.
   */
  shutDown(node: Node): Promise<void>;
  boot(node: Node): Promise<void>;
  /** Sets whether the test's key is accepted for new logins, which it is not once a forwarded agent has gone. */
  allowLogins(isAllowed: boolean): void;
}

/**
 * Starts sshd in both nodes, and puts an `ssh` on their PATH that logs in with this test's key. `first` is an alias of node a.
 *
 * @param variables - Each login gets these, written as `NAME=VALUE`.
 */
export async function startSshd(place: Place, { a, b }: Nodes, variables: string = ''): Promise<SshServers> {
  const file = (name: string): string => join(place.path, name);
  for (const key of ['host-key', 'user-key'])
    execFileSync('ssh-keygen', ['-q', '-t', 'ed25519', '-N', '', '-f', file(key)]);
  const server = [
    `HostKey ${file('host-key')}`,
    `AuthorizedKeysFile ${file('user-key.pub')}`,
    'StrictModes no',
    'PidFile none',
  ];
  // The login's HOME is that of the test, where TensorFlow is installed.
  const cache = process.env['XDG_CACHE_HOME'] ?? join(process.env['HOME'] ?? '', '.cache');
  writeFileSync(
    file('sshd_config'),
    [...server, 'PasswordAuthentication no', `SetEnv XDG_CACHE_HOME=${cache} ${LOGIN_MARK} ${variables}`, ''].join(
      '\n',
    ),
  );
  const client = [
    `IdentityFile ${file('user-key')}`,
    'StrictHostKeyChecking no',
    'UserKnownHostsFile /dev/null',
    'LogLevel ERROR',
    // A test that starts `ssh -M` gets a shared connection.
    `ControlPath ${file('master-%h')}`,
  ];
  writeFileSync(file('ssh_config'), [...client, 'Host first', `HostName ${a.name}`, ''].join('\n'));
  writeFileSync(file('bin/ssh'), `#!/bin/sh\nexec ${pathOf('ssh')} -F ${file('ssh_config')} "$@"\n`, { mode: 0o755 });
  const boot = async (node: Node): Promise<void> => {
    await node.run(['mkdir', '-p', '/run/sshd']);
    await node
      .start([pathOf('sshd') as string, '-D', '-e', '-f', file('sshd_config')])
      .printed(/Server listening on 0/);
  };
  for (const node of [a, b]) await boot(node);
  const publicKey = readFileSync(file('user-key.pub'));
  return {
    boot,
    async shutDown(node) {
      const servers = (): LiveProcess[] => node.processes(/^\S*sshd\b/);
      const loggedIn = (): LiveProcess[] =>
        node.processes(/./).filter(({ pid }) => environmentOf(pid).includes(LOGIN_MARK));
      [...servers(), ...loggedIn()].forEach(({ pid }) => kill(pid, 'SIGTERM'));
      await until(`the processes of ${node.name} to exit`, loggedIn, ({ length }) => length === 0, 500);
      servers().forEach(({ pid }) => kill(pid));
    },
    allowLogins: (isAllowed) => writeFileSync(file('user-key.pub'), isAllowed ? publicKey : ''),
  };
}

/** Returns a process's variables, or an empty text if it has ended. */
export function environmentOf(pid: number): string {
  try {
    return readFileSync(`/proc/${pid}/environ`, 'utf8');
  } catch {
    return '';
  }
}
