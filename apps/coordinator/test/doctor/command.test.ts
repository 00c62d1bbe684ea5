import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { usageError } from '@circlet/testing/matchers';
import { afterAll, expect, it } from 'vitest';
import { doctor, type DoctorFlags } from '../../src/cli/commands/doctor.ts';

const usual: DoctorFlags = { hosts: '2', patience: '60', runs: 'runs' };

// A port that this test holds, so that a check which lets a flag through reaches no other program.
const server = createServer((socket) => socket.destroy()).listen(0, '127.0.0.1');
await once(server, 'listening');
afterAll(() => void server.close());
const peer = `tcp://127.0.0.1:${(server.address() as AddressInfo).port}`;

// Before anything is examined: nothing is printed.
it.each<[Partial<DoctorFlags>, readonly string[]]>([
  [{ bind: 'tcp://127.0.0.1:*', peer }, ['--bind', '--peer']],
  [{ host: '127.0.0.1' }, ['--host', '--peer']],
  [{ peer, host: 'eth0' }, ['--host', 'eth0']],
  [{ peer: peer.replace('tcp://', '') }, ['--peer', '127.0.0.1']],
  [{ peer: 'tcp://127.0.0.1:99999' }, ['--peer', '127.0.0.1']],
  [{ bind: 'tcp://127.0.0.1:*', hosts: '1' }, ['--hosts', '1', '256']],
  [{ bind: '127.0.0.1' }, ['--bind', '127.0.0.1']],
  [{ patience: '0' }, ['--patience', '0']],
  [{ recipe: 'face-r100' }, ['--recipe', '--gpus']],
  [{ gpus: true, data: 'faces' }, ['--data', '--recipe']],
  [{ gpus: true, precision: 'fp32' }, ['--precision', '--recipe']],
  [{ gpus: true, recipe: 'face-r100', timeout: '0' }, ['--timeout', '0']],
])('refuses wrong flags, case %#', async (flags, named) => {
  await expect(doctor({ ...usual, ...flags })).rejects.toThrow(usageError(...named));
});
