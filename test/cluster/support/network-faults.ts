import { renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Place } from '../../e2e/support/place.ts';
import type { Node, Nodes } from './nodes.ts';

/** The faults of a network of two nodes, whose names are `a.test` and `b.test`. */
export interface NetworkFaults {
  /** The value of NODE_OPTIONS with which a process has the clock that `stepClock` sets. */
  readonly nodeOptions: string;
  /** Has a node's firewall answer the packets of all its present connections with a reset. New connections work. */
  reset(node: Node, direction: 'input' | 'output'): Promise<void>;
  /** Gives node b another address, and tells the name server. The next move is back, which revives the old connections. */
  move(): Promise<void>;
  /** Takes the link of node b down for 2 s, with its address. Its default route, through another card, stays. */
  flap(): Promise<void>;
  setNameServer(isUp: boolean): void;
  /** Sets how far the wall clock of all processes is ahead. Linux has no namespace for that clock. */
  stepClock(aheadMs: number): void;
}

/** It answers questions for IPv4 addresses from the file `zone`, and is silent while that is null. */
const NAME_SERVER = `
const server = require('node:dgram').createSocket('udp4');
server.on('message', (query, { port, address }) => {
  const zone = JSON.parse(require('node:fs').readFileSync('zone', 'utf8'));
  if (zone === null) return;
  const end = query.indexOf(0, 12);
  const found = query[end + 2] === 1 ? zone[query.toString('latin1', 13, 13 + query[12])] : undefined;
  const answer = found === undefined ? [] : [0xc0, 12, 0, 1, 0, 1, 0, 0, 0, 0, 0, 4, ...found.split('.').map(Number)];
  const header = [query[0], query[1], 0x81, 0x80, 0, 1, 0, found === undefined ? 0 : 1, 0, 0, 0, 0];
  server.send(Buffer.from([...header, ...query.subarray(12, end + 5), ...answer]), port, address);
});
server.bind(53, () => console.log('listening'));`;

const STEPPED_CLOCK = `
const Real = Date;
const now = () => Real.now() + Number(require('node:fs').readFileSync(__dirname + '/clock', 'utf8'));
globalThis.Date = new Proxy(Real, {
  construct: (_, given, target) => Reflect.construct(Real, given.length > 0 ? given : [now()], target),
  get: (_, key) => (key === 'now' ? now : Real[key]),
});`;

export async function networkFaults(place: Place, { a, b }: Nodes): Promise<NetworkFaults> {
  const write = (name: string, text: string): void => {
    writeFileSync(join(place.path, 'draft'), text);
    renameSync(join(place.path, 'draft'), join(place.path, name));
  };
  const zone = { a: a.address, b: b.address };
  let epoch = 0;
  let isNameServerUp = true;
  /** The firewall marks each new connection with the epoch, and resets those of earlier epochs. */
  const filter = (node: Node, resetting?: string): Promise<string> => {
    const rules = ['input', 'output'].flatMap((hook) => {
      const rule = `add rule ip wall ${hook} ${hook[0]}ifname eth0`;
      return [
        `add chain ip wall ${hook} { type filter hook ${hook} priority 0; }`,
        `${rule} tcp flags & syn == syn ct mark set ${epoch}`,
        ...(hook === resetting ? [`${rule} tcp flags & rst == 0 ct mark != ${epoch} reject with tcp reset`] : []),
      ];
    });
    return node.run(['nft', ['add table ip wall', 'flush table ip wall', ...rules].join('; ')]);
  };
  const faults: NetworkFaults = {
    nodeOptions: `--require=${join(place.path, 'clock.cjs')}`,
    async reset(node, direction) {
      epoch++;
      await filter(node, direction);
    },
    async move() {
      const former = zone.b;
      zone.b = former === b.address ? `${b.address}2` : b.address;
      await b.run(['sh', '-ec', `ip addr del ${former}/24 dev eth0; ip addr add ${zone.b}/24 dev eth0`]);
      faults.setNameServer(isNameServerUp);
    },
    async flap() {
      const down = `ip link set eth0 down; ip addr del ${zone.b}/24 dev eth0`;
      await b.run(['sh', '-ec', `${down}; sleep 2; ip addr add ${zone.b}/24 dev eth0; ip link set eth0 up`]);
    },
    setNameServer(isUp) {
      isNameServerUp = isUp;
      write('zone', JSON.stringify(isUp ? zone : null));
    },
    stepClock: (aheadMs) => write('clock', String(aheadMs)),
  };
  write('clock.cjs', STEPPED_CLOCK);
  write('resolv.conf', `nameserver ${a.address}\n`);
  write('nsswitch.conf', 'passwd: files\ngroup: files\nhosts: files dns\n');
  faults.stepClock(0);
  faults.setNameServer(true);
  for (const node of [a, b]) {
    await filter(node);
    for (const file of ['resolv.conf', 'nsswitch.conf']) await node.run(['mount', '--bind', file, `/etc/${file}`]);
  }
  const office = 'ip link add eth1 type veth peer name end; ip link set end up; ip link set eth1 up';
  await b.run(['sh', '-ec', `${office}; ip addr add 10.78.0.2/24 dev eth1; ip route add default dev eth1`]);
  await a.start([process.execPath, '-e', NAME_SERVER]).printed(/listening/);
  return faults;
}
