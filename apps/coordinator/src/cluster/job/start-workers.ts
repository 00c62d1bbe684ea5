import { commandLine, counted, hostForOthers } from '@circlet/common';
import { hostAndPort, tcpAddress } from '@circlet/protocol';
import { keepTokenFile, type TokenFile } from '../security/token-file.ts';
import type { Job } from './job.ts';
import { startLocalWorkers } from './local-workers.ts';

/** Writes the token file, if workers need one, and prints the command that joins the run. @throws UsageError */
export function inviteWorkers({ options, predecessor, security, control, reporter, warn }: Job): TokenFile | null {
  const { tokenFile: path, tokenMs } = options.access;
  const initialToken = security.joinToken();
  // The file is refreshed several times in a token's lifetime, so that its token never expires.
  const everyMs = Math.min(30_000, tokenMs / 8);
  const tokenFile =
    initialToken === null
      ? null
      : keepTokenFile({
          path,
          address: control.address,
          token: () => security.joinToken() ?? initialToken,
          everyMs,
          warn,
        });
  if (predecessor === null) {
    const { host, port } = hostAndPort(control.address);
    const withToken = tokenFile === null ? '' : ` --token-file=${tokenFile.path}`;
    const flags = `--coordinator=${tcpAddress(hostForOthers(host), port)}${withToken}`;
    reporter.note(
      `The coordinator is waiting for ${counted(options.numWorkers, 'worker')}. On each host, run: ${commandLine('join')} ${flags}`,
    );
  }
  return tokenFile;
}

/** Starts the workers of this node. After a failover it adopts the predecessor's instead. */
export function startOrAdoptWorkers(job: Job): void {
  const { options, predecessor, membership, tree: processes } = job;
  if (options.local !== null) {
    const dependencies = { ...job, address: job.control.address };
    job.workers = startLocalWorkers(options, options.local, dependencies, predecessor?.state.processes);
    job.failover.save(membership.state);
  }
  if (predecessor !== null) {
    const alive = predecessor.state.processes.filter((worker) => processes.isAlive(worker)).map(({ slot }) => slot);
    membership.dispatch({ kind: 'takenOver', alive, nowMs: job.timeMs() });
  }
}
