import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { expect, it, onTestFinished, vi } from 'vitest';
import { PortInUseError } from '../src/errors.ts';
import { isPassingFault } from '../src/passing-faults.ts';
import { checkPortRange, listenOnFreePort, networkTest, portsFor } from '../src/port-range.ts';

it.each([
  '',
  '20000',
  '20099-20000',
  '20000-20008',
  '80-200',
  '65000-66000',
  '20000:20099',
  ' 20000-20099',
  '20000-20099.5',
])('refuses the range %j', (text) => {
  expect(() => checkPortRange('--port-range', text)).toThrow('--port-range: expected FIRST-LAST');
});

it.each(['1024-1033', '65526-65535'])('accepts the range %s', (text) => {
  expect(checkPortRange('--port-range', text)).toBe(text);
});

it('lets the system choose the port if there is no range', async () => {
  for (const range of [undefined, '']) {
    expect(await listenOnFreePort('a worker', portsFor('worker', range), (port) => Promise.resolve(port))).toBe(0);
  }
});

it('keeps the ports of coordinators from workers, and lets a coordinator take a worker’s if it must', () => {
  const [ofCoordinators = [], ofWorkers = []] = (['coordinator', 'worker'] as const).map((server) =>
    portsFor(server, '20000-20999'),
  );
  expect(portsFor('rendezvous', '20000-20999')).toEqual(Array.from({ length: 32 }, (_, at) => 20_000 + at));
  expect(ofCoordinators.slice(0, 9)).toEqual(Array.from({ length: 9 }, (_, at) => 20_032 + at));
  expect(ofCoordinators.slice(9).toSorted()).toEqual(ofWorkers.toSorted());
  expect(Math.min(...ofWorkers)).toBe(20_041);
});

const systemError = (code: string) => Object.assign(new Error(code), { code });

it.each([
  ['Node’s error', systemError('EADDRINUSE')],
  ['ZeroMQ’s error', systemError('EAGAIN')],
  ['a wrapped error', new PortInUseError('a page', 'here', { cause: systemError('EADDRINUSE') })],
])('tries a port again that a closed socket still holds, after %s', async (_what, error) => {
  const listen = vi.fn<(port: number) => Promise<number>>().mockRejectedValueOnce(error).mockResolvedValue(7);
  expect(await listenOnFreePort('a worker', [7], listen)).toBe(7);
});

it.each([systemError('EADDRNOTAVAIL'), new Error('a bug'), new PortInUseError('a page', 'here', {})])(
  'does not blame the range for %s',
  async (error) => {
    await expect(listenOnFreePort('a worker', [7, 8], () => Promise.reject(error))).rejects.toBe(error);
  },
);

it.each([1, 2, 3, 8, 64])(
  'leaves nine of the guide’s ports to each of %i workers, apart from the servers’',
  (numWorkers) => {
    const last = 20_000 + 10 * numWorkers + 9;
    const portsOf = (server: Parameters<typeof portsFor>[0]): number[] => portsFor(server, `20000-${last}`) ?? [];
    const all = [...portsOf('rendezvous'), ...portsOf('coordinator').slice(0, 2), ...portsOf('worker')];
    expect(portsOf('worker').length).toBeGreaterThanOrEqual(9 * numWorkers);
    expect(portsOf('rendezvous').length, 'a job for each worker').toBeGreaterThanOrEqual(Math.min(numWorkers, 32));
    expect([new Set(all).size, Math.min(...all), Math.max(...all)]).toEqual([all.length, 20_000, last]);
  },
);

it('passes over a port that is in use, and names the flag when all are', async () => {
  const listen = async (port: number): Promise<number> => {
    const server = createServer().listen(port, '127.0.0.1');
    await once(server, 'listening');
    onTestFinished(() => void server.close());
    return (server.address() as AddressInfo).port;
  };
  const taken = await listen(0);
  expect(await listenOnFreePort('a worker', [taken, 0], listen)).not.toBe(taken);
  const error = await listenOnFreePort('a worker', [taken], listen).catch((thrown: unknown) => thrown);
  expect([String(error), isPassingFault(error)]).toEqual([expect.stringContaining('widen --port-range'), true]);
});

it('names no doctor for the loopback', () => expect(networkTest('127.0.0.1', undefined)).toBe(''));

it.each([
  ['10.0.0.1', undefined, 'tcp://10.0.0.1:29999', 'tcp://10.0.0.1:29999'],
  ['10.0.0.1', '', 'tcp://10.0.0.1:29999', 'tcp://10.0.0.1:29999'],
  ['fd00::1', undefined, 'tcp://[fd00::1]:29999', 'tcp://[fd00::1]:29999'],
  ['a', '20000-20019', 'tcp://0.0.0.0:20019 --port-range=20000-20019', 'tcp://a:20019 --port-range=20000-20019'],
])('names the doctors that test %s with the range %s', (host, range, bind, peer) => {
  expect(networkTest(host, range).match(/doctor --[^']*/g)).toEqual([`doctor --bind=${bind}`, `doctor --peer=${peer}`]);
});
