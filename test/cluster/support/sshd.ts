import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Place } from '../../e2e/support/place.ts';
import { type Nodes, pathOf } from './nodes.ts';

/** Starts sshd in both nodes, and puts an `ssh` on their PATH that logs in with this test's key. `first` is an alias of node a. */
export async function startSshd(place: Place, { a, b }: Nodes): Promise<void> {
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
    [...server, 'PasswordAuthentication no', `SetEnv XDG_CACHE_HOME=${cache}`, ''].join('\n'),
  );
  const client = [
    `IdentityFile ${file('user-key')}`,
    'StrictHostKeyChecking no',
    'UserKnownHostsFile /dev/null',
    'LogLevel ERROR',
  ];
  writeFileSync(file('ssh_config'), [...client, 'Host first', `HostName ${a.name}`, ''].join('\n'));
  writeFileSync(file('bin/ssh'), `#!/bin/sh\nexec ${pathOf('ssh')} -F ${file('ssh_config')} "$@"\n`, { mode: 0o755 });
  for (const node of [a, b]) {
    await node.run(['mkdir', '/run/sshd']);
    await node
      .start([pathOf('sshd') as string, '-D', '-e', '-f', file('sshd_config')])
      .printed(/Server listening on 0/);
  }
}
