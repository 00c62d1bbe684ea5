import { describe, expect, it } from 'vitest';
import { hostAndPort, isIPv6Address, tcpAddress } from '../src/address.ts';
import { routeTo } from '../src/host-addresses.ts';

describe('addresses', () => {
  it('are written with brackets for IPv6', () => {
    expect(hostAndPort('tcp://[fd00::1]:7000')).toEqual({ host: 'fd00::1', port: 7000 });
    expect(tcpAddress('fd00::1', 7000)).toBe('tcp://[fd00::1]:7000');
    expect(hostAndPort(tcpAddress('10.0.0.1', 7))).toEqual({ host: '10.0.0.1', port: 7 });
    expect(['tcp://[fd00::1]:7000', 'tcp://[::]:*', 'tcp://*:7000', 'tcp://node1:7000'].map(isIPv6Address)).toEqual([
      ...[true, true, false, false],
    ]);
  });

  it('follow the route', async () => {
    expect(await routeTo('127.0.0.1', 9)).toBe('127.0.0.1');
  });
});
