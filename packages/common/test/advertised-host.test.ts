import type { NetworkInterfaceInfo } from 'node:os';
import { describe, expect, it } from 'vitest';
import { hostForOthers, isLocalEndpoint, isVirtual } from '../src/advertised-host.ts';

describe('isVirtual', () => {
  it.each(['docker0', 'br-1f2e', 'virbr0', 'veth12', 'cni0', 'flannel.1', 'podman0'])(
    'accepts the container interface %s',
    (name) => expect(isVirtual(name)).toBe(true),
  );
  it.each(['eth0', 'enp5s0', 'ib0', 'wlan0', 'lo', 'bond0'])('rejects the interface %s', (name) =>
    expect(isVirtual(name)).toBe(false),
  );
});

describe('hostForOthers', () => {
  const having = (...addresses: string[]): NetworkInterfaceInfo[] =>
    addresses.map((address) => {
      const own = { address, netmask: '', mac: '', cidr: null, internal: /^(127|::1$)/.test(address) };
      return address.includes(':') ? { ...own, family: 'IPv6', scopeid: 0 } : { ...own, family: 'IPv4' };
    });
  const lo = having('127.0.0.1', '::1');

  it('returns a specific address unchanged', () => expect(hostForOthers('10.0.0.1', { lo })).toBe('10.0.0.1'));

  it.each<[string, string[], string]>([
    ['*', ['fe80::1', 'fd00::1', '10.0.0.2'], '10.0.0.2'],
    ['0.0.0.0', ['fd00::1', '10.0.0.2'], '10.0.0.2'],
    ['::', ['fd00::1', '10.0.0.2'], '10.0.0.2'],
    ['::', ['fe80::1', 'fd00::1'], 'fd00::1'],
    ['0.0.0.0', ['fd00::1'], '127.0.0.1'],
  ])('maps the wildcard %s with the interfaces %j to %s', (host, addresses, expected) => {
    expect(hostForOthers(host, { lo, docker0: having('172.17.0.1'), eth0: having(...addresses) })).toBe(expected);
  });
});

it.each([
  ...['tcp://127.0.1.1:7', 'tcp://localhost:7', 'tcp://[::1]:7', 'ipc:///tmp/a'].map((local) => [local, true] as const),
  ...['tcp://10.127.0.1:7', 'tcp://127.example.org:7', 'tcp://[fd00::1]:7', ''].map((far) => [far, false] as const),
])('knows whether only its own machine can reach %j: %s', (endpoint, expected) => {
  expect(isLocalEndpoint(endpoint)).toBe(expected);
});
