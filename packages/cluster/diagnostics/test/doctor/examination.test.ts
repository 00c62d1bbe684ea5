import { styleFor } from '@circlet/common';
import { naming } from '@circlet/testing/matchers';
import { expect, it } from 'vitest';
import { formatFindings } from '../../src/doctor/findings-text.ts';
import { loopbackFinding } from '../../src/doctor/machine/examine.ts';
import { startEcho } from '../../src/doctor/network/echo.ts';
import { listenOnRange, portFindings } from '../../src/doctor/network/ports.ts';
import { tryEdge } from '../../src/doctor/network/try-edge.ts';
import { beGuest } from '../../src/doctor/network/guest.ts';
import { leadExamination } from '../../src/doctor/network/lead.ts';

const card = {
  name: 'here',
  circlet: '0.1.0',
  node: 'v22.13.0',
  tensorflow: '2.21.0',
  processor: 'x64 avx2',
  gpus: [],
  findings: [],
};

it('reports an address on which no socket can be opened', async () => {
  // Kept for documentation (RFC 5737): no host has it.
  expect(await loopbackFinding('192.0.2.1')).toMatchObject({
    severity: 'error',
    text: naming('192.0.2.1'),
  });
});

it('sends a guest the findings of many hosts, without terminal control characters', async () => {
  const said: string[] = [];
  const { promise: address, resolve: listens } = Promise.withResolvers<string>();
  // As much as the findings of a hundred hosts.
  const findings = Array.from({ length: 1_000 }, () => ({
    check: 'memory',
    severity: 'warning' as const,
    text: 'x'.repeat(1_000),
  }));
  const led = leadExamination({
    ...{ bind: 'tcp://127.0.0.1:*', numHosts: 2, patienceMs: 120_000, card: { ...card, findings } },
    say(text) {
      said.push(text);
      const [, peer] = /--peer=(\S+)/.exec(text) ?? [];
      if (peer !== undefined) listens(peer);
    },
  });
  const evil = { ...card, name: '\u001b[2Jevil' };
  const verdict = await beGuest({ peer: await address, host: undefined, patienceMs: 120_000, card: evil });
  expect(verdict).toEqual(await led);
  expect(verdict.length).toBeGreaterThan(1_000);
  const printed = [...said, formatFindings(verdict, styleFor({ isTTY: false }, {}))].join('\n');
  expect(said).toContainEqual(naming('\\u001b[2Jevil'));
  expect(printed).toEqual(naming(/\bhere\b.*\\u001b\[2Jevil/));
  expect(printed).not.toContain('\u001b');
});

it('calls no network fit that it has not tested', () => {
  const verdictOf = (check: string): string | undefined =>
    formatFindings([{ check, severity: 'ok', text: '' }], styleFor({ isTTY: false }, {})).split('\n')[0];
  expect(verdictOf('hosts')).toBe('Fit to train.');
  expect(verdictOf('memory')).toMatch(/^This machine has passed.*network was not tested/);
});

it('tests the ports of a range from its first to its last, and names those that are closed', async () => {
  using echo = await startEcho('127.0.0.1', Date.now);
  using open = await listenOnRange('127.0.0.1', '21000-21999');
  expect(open.ports.at(-1)! - open.ports[0]!).toBeGreaterThan(900);
  const findingsFor = async (ports: number[]) => {
    const edges = [{ from: 1, to: 0, attempt: await tryEdge(`tcp://127.0.0.1:${echo.port}`, ports) }];
    return portFindings([{ ports }, {}] as never, edges, ['a', 'b']);
  };
  const untested = { severity: 'error', text: naming('no range was tested on b') };
  expect(await findingsFor(open.ports)).toMatchObject([{ severity: 'ok' }, untested]);
  open[Symbol.dispose]();
  expect(await findingsFor(open.ports)).toMatchObject([
    { severity: 'error', text: naming(String(open.ports[0])) },
    untested,
  ]);
});
