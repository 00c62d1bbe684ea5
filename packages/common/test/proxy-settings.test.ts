import { expect, it } from 'vitest';
import { proxySettings, proxySettingsFor } from '../src/proxy-settings.ts';

it.each([
  ['10.9.0.1', 'localhost, 10.0.0.0/8', true],
  ['11.0.0.1', 'localhost, 10.0.0.0/8', false],
  ['172.31.255.255', '172.16.0.0/12', true],
  ['172.32.0.0', '172.16.0.0/12', false],
  ['[fd00::1]', '10.0.0.0/8,fd00::/8', true],
  ['[fe00::1]', '[fd00::]/8', false],
  ['10.example.org', '10.0.0.0/8', false],
  ['10.9.0.1', '10.0.0.0/99,example.org/8,/', false],
])('%s is in a range of no_proxy=%s: %s', (host, ranges, isInRange) => {
  const { noProxy } = proxySettingsFor(host, proxySettings({ no_proxy: ranges }));
  expect(noProxy).toBe(isInRange ? `${ranges},${host}` : ranges);
});
