import { naming } from '@circlet/testing/matchers';
import { describe, expect, it } from 'vitest';
import { decodeMessage, encodeMessage, type HostCard } from '../../src/doctor/network/messages.ts';
import { networkFindings } from '../../src/doctor/network/network-findings.ts';
import { roundsOf } from '../../src/doctor/network/lead.ts';
import type { Attempt, Edge, Measured } from '../../src/doctor/network/try-edge.ts';

const card = (number: number, change: Partial<HostCard> = {}): HostCard => ({
  name: `h${number}`,
  address: `10.0.0.${number}`,
  interfaceName: 'eth0',
  mtu: 1500,
  virtual: [],
  isGiven: false,
  circlet: '0.1.0',
  node: 'v22.13.0',
  tensorflow: '2.21.0',
  processor: 'x64 avx2',
  gpus: [`GPU-${number}`],
  findings: [],
  ...change,
});

const measured: Measured = {
  outcome: 'measured',
  roundTripMs: 0.2,
  aheadMs: 1,
  uncertaintyMs: 0.1,
  bytesPerSecond: 1.1e9,
};

function lines(cards: readonly HostCard[], change: (edge: Edge) => Attempt | null = () => measured): string[] {
  const edges = cards.flatMap((_, from) =>
    cards.flatMap((_unused, to): Edge[] => {
      const edge: Edge = { from, to, attempt: measured };
      return from === to ? [] : [{ ...edge, attempt: change(edge) }];
    }),
  );
  return networkFindings(cards, edges, cards.length).map(
    ({ check, severity, text }) => `${severity} ${check}: ${text}`,
  );
}

const wrong = (found: readonly string[]): string[] => found.filter((line) => !line.startsWith('ok'));

describe('networkFindings', () => {
  it('passes identical hosts', () => {
    expect(lines([card(1), card(2)])).toEqual([
      naming(/^ok hosts:/, 'h1', 'h2'),
      naming(/^ok address:/, 'h1', '10.0.0.1', 'eth0'),
      naming(/^ok address:/, 'h2', '10.0.0.2', 'eth0'),
      naming(/^ok versions:/, '0.1.0', '2.21.0', 'v22'),
      naming(/^ok bandwidth:/, '--link=1.1GB/s,latency=100us'),
      naming(/^ok latency:/, '0.2 ms'),
      naming(/^ok clock:/, '1.1 ms'),
    ]);
  });

  it.each<[string, Attempt | null, string]>([
    [
      'dropped',
      { outcome: 'unreachable', why: 'silent' },
      naming(/^error reachability:/, /h1.*h2/, '10.0.0.1', '10.0.0.2'),
    ],
    ['refused', { outcome: 'unreachable', why: 'refused' }, naming(/^error reachability:/, /h1.*h2/, 'refused')],
    ['lost', { outcome: 'lost', what: 'small frames' }, naming(/^error reachability:/, 'h1', 'h2')],
    ['cut', { outcome: 'lost', what: 'large frames' }, naming(/^error mtu:/, /h1.*h2/)],
    ['silent', null, naming(/^error reachability:/, /h1.*h2/)],
    ['slow', { ...measured, bytesPerSecond: 0.3e9 }, naming(/^warning bandwidth:/, /h1.*h2/, '300 MB/s', '1.1 GB/s')],
    ['far', { ...measured, roundTripMs: 40 }, naming(/^warning latency:/, /h1.*h2/, '40 ms')],
    ['ahead', { ...measured, aheadMs: 3_600_000 }, naming(/^warning clock:/, /h2.*h1/, '3600.0 s', 'ahead')],
  ])('reports a connection that in one direction %s', (_, attempt, expected) => {
    const found = wrong(
      lines([card(1), card(2), card(3)], ({ from, to }) => (from === 0 && to === 1 ? attempt : measured)),
    );
    expect(found).toEqual([expected]);
  });

  it('tells the reasons apart for which one host cannot reach another', () => {
    const attempts: readonly (Attempt | null)[] = [
      { outcome: 'unreachable', why: 'silent' },
      { outcome: 'unreachable', why: 'refused' },
      { outcome: 'lost', what: 'small frames' },
      null,
    ];
    const found = attempts.flatMap((attempt) =>
      wrong(lines([card(1), card(2)], ({ from }) => (from === 0 ? attempt : measured))),
    );
    expect(new Set(found).size).toBe(attempts.length);
  });

  it.each<[string, Partial<HostCard>, string]>([
    ['circlet', { circlet: '0.0.9' }, naming(/^error versions:/, /0\.1\.0.*h1/, /0\.0\.9.*h2/)],
    ['TensorFlow', { tensorflow: '2.20.0' }, naming(/^error versions:/, '2.21.0', '2.20.0')],
    ['Node', { node: 'v24.1.0' }, naming(/^warning versions:/, /v22.*h1/, /v24.*h2/)],
    ['processor', { processor: 'x64 avx512_bf16' }, naming(/^warning processor:/, /avx2.*h1/, /avx512_bf16.*h2/)],
    ['container with the same GPU', { gpus: ['GPU-9', 'GPU-1'] }, naming(/^error gpu:/, 'h1', 'h2', 'GPU-1')],
    ['MTU', { mtu: 9000 }, naming(/^warning mtu:/, /1500.*h1/, /9000.*h2/)],
    ['bridge', { interfaceName: 'docker0' }, naming(/^warning address:/, 'h2', 'docker0')],
    [
      'finding of its own',
      { findings: [{ check: 'memory', severity: 'error', text: 'none' }] },
      naming(/^error memory:/, 'h2', 'none'),
    ],
  ])('another %s', (_, change, expected) => {
    expect(wrong(lines([card(1), card(2, change)]))).toEqual([expected]);
  });

  it('reports missing hosts, and a network that is slow everywhere', () => {
    expect(networkFindings([card(1)], [], 3)[0]?.text).toEqual(naming(1, 3, 'h1', '--peer'));
    const slow = { ...measured, bytesPerSecond: 10e6 };
    expect(wrong(lines([card(1), card(2)], () => slow))).toEqual([naming(/^warning bandwidth:/, '10 MB/s')]);
  });

  it('does not compare the versions of a host whose TensorFlow is broken', () => {
    expect(wrong(lines([card(1), card(2, { tensorflow: null })]))).toEqual([]);
  });
});

describe('many hosts', () => {
  const cards = Array.from({ length: 256 }, (_, index) => card(index));
  const sizeOf = (change: (edge: Edge) => Attempt | null): number => {
    const found = lines(cards, change);
    expect(found.length).toBeLessThan(4 * cards.length);
    return found.join('\n').length;
  };

  it.each<[string, (edge: Edge) => Attempt | null]>([
    ['nobody reaches anybody', () => ({ outcome: 'unreachable', why: 'silent' })],
    ['all have fallen silent', () => null],
    ['one edge is fast', ({ from, to }) => (from + to === 1 ? measured : { ...measured, bytesPerSecond: 1e6 })],
    ['all are far from each other', () => ({ ...measured, roundTripMs: 90 })],
    ['no clock is right', ({ from, to }) => ({ ...measured, aheadMs: 1_000 * (to - from) })],
  ])('get findings that grow with the hosts, not with their pairs: %s', (_, change) => {
    expect(sizeOf(change)).toBeLessThan(1_000 * cards.length);
  });

  it('are listed only up to a limit', () => {
    const found = wrong(lines(cards, ({ to }) => (to === 7 ? { outcome: 'unreachable', why: 'refused' } : measured)));
    expect(found).toEqual([naming(/^error reachability:/, 'h0', 247, 'h7')]);
  });
});

describe('rounds', () => {
  it.each([1, 2, 3, 4, 5, 8, 13, 64])('for %i hosts have every pair once, and no host twice in a round', (numHosts) => {
    const rounds = roundsOf(numHosts);
    const pairs = rounds.flat().map(([a, b]) => `${Math.min(a, b)} ${Math.max(a, b)}`);
    expect(new Set(pairs).size).toBe((numHosts * (numHosts - 1)) / 2);
    expect(pairs).toHaveLength(new Set(pairs).size);
    for (const round of rounds) expect(new Set(round.flat()).size).toBe(2 * round.length);
    expect(rounds.length).toBeLessThanOrEqual(numHosts);
  });
});

describe('messages', () => {
  it('survive encoding and decoding', () => {
    const said = { kind: 'hello', card: card(1), echoPort: 4242, dialled: 'a' } as const;
    expect(decodeMessage(Buffer.from(encodeMessage(said)))).toEqual(said);
  });

  it.each([
    '',
    '{}',
    'null',
    '{"doctor":2,"message":{"kind":"try","address":"a"}}',
    '{"doctor":1,"message":{"kind":"try"}}',
    '\u0000',
  ])('decode to null if they are malformed: %j', (text) => expect(decodeMessage(Buffer.from(text))).toBeNull());
});

it.each([true, false])('names NAT instead of --host only for a host that is behind it: %s', (isBehindNat) => {
  const refused: Attempt = { outcome: 'unreachable', why: 'refused' };
  const found = wrong(lines([card(1), card(2, { isBehindNat })], ({ to }) => (to === 1 ? refused : measured)));
  const nat = naming('h2', 'NAT', '--network=host');
  expect(found).toEqual(isBehindNat ? [nat, nat] : [naming('h2', 'firewall', '--host')]);
});
