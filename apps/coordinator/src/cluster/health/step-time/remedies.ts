import { commandLine } from '@circlet/common';
import { readable } from '@circlet/protocol';
import { BUSY, MIN_BUSY_FRACTION } from '../stragglers/find-straggler.ts';
import type { TimingReport } from '../stragglers/rank-timings.ts';
import type { Member } from '../stragglers/watch.ts';
import { SATURATED_SHARE } from './large-waits.ts';

/** What is known of one of the hosts that train. */
export interface HostFacts {
  readonly name: string;
  /** Its network interfaces, of which the first carries the gradients. The list is empty if no other host trains. */
  readonly interfaces: readonly string[];
  /** Whether its processes queue for the CPU, or its workers have no core to spare beside the one that computes. */
  readonly hasScarceCores: boolean;
  /** Whether the bytes that it sends queue up, as they do before a slow link. */
  readonly hasBusyLink: boolean;
}

/** How the workers were started, which decides the flags that choose their network. */
export interface NetworkChoice {
  /** Whether users start the workers themselves, with `join`. */
  readonly isJoinedByHand: boolean;
  readonly environment: Readonly<Record<string, string | undefined>>;
}

const MAX_NAMED_HOSTS = 3;
const MAX_NAME_CHARACTERS = 200;
/** PyTorch users choose their network with these variables. */
const INTERFACE_VARIABLES = ['NCCL_SOCKET_IFNAME', 'GLOO_SOCKET_IFNAME'];

/** Describes the hosts in the order of their ranks, from each rank's last report. */
export function hostsOf(members: readonly Member[], reports: readonly (TimingReport | undefined)[]): HostFacts[] {
  const hosts = new Map<string, HostFacts & { readonly numWorkers: number }>();
  for (const { rank, host: name } of members.toSorted((a, b) => a.rank - b.rank)) {
    const report = reports[rank];
    if (report === undefined) continue;
    const { interfaces = [], load, cores, cpuPressure, edges, backlogShare = 0 } = report;
    const key = `${name} ${interfaces[0]}`;
    const numWorkers = 1 + (hosts.get(key)?.numWorkers ?? 0);
    const isQueueing = cpuPressure < 0 ? load >= BUSY.loadPerCore * cores : cpuPressure >= BUSY.cpuPressure;
    const hasBusyLink =
      hosts.get(key)?.hasBusyLink === true ||
      backlogShare >= SATURATED_SHARE ||
      edges.some(({ share }) => share >= MIN_BUSY_FRACTION);
    hosts.set(key, { name, interfaces, numWorkers, hasScarceCores: isQueueing || cores < 2 * numWorkers, hasBusyLink });
  }
  return [...hosts.values()];
}

export function inputRemedy(hosts: readonly HostFacts[]): string {
  const remedy = `If decoding is the limit, raise --decoders. If the storage is, copy the images to a local disk, or pack them into large files with '${commandLine('prepare')}'.`;
  const cores = coresRemedy(hosts, 'decoding');
  return cores === null ? remedy : `${remedy} ${cores}`;
}

/** Says which network carries the gradients, or returns null if only one host trains. */
export function networkNote(hosts: readonly HostFacts[], choice: NetworkChoice): string | null {
  const inUse = interfacesInUse(hosts);
  if (inUse === null) return null;
  const ignored = INTERFACE_VARIABLES.find((name) => choice.environment[name]);
  return ignored === undefined ? inUse : `${inUse} Circlet does not read ${ignored}. ${howToChoose(hosts, choice)}`;
}

export function networkRemedy(hosts: readonly HostFacts[], choice: NetworkChoice): string {
  const inUse = interfacesInUse(hosts);
  if (inUse === null) {
    return 'They share one host, where the all-reduce is slow only beside very short steps, or if cores are scarce. Raise --batch-size, or use fewer workers.';
  }
  const sendLess =
    'Otherwise, raise --batch-size, or send fewer bytes as "Slow networks" in docs/scale/scaling.md describes.';
  const otherNetwork = `${inUse} ${howToChoose(hosts, choice)} ${sendLess}`;
  const cores = coresRemedy(hosts, 'the all-reduce');
  if (cores === null) return `${otherNetwork} The all-reduce also needs free cores on each host.`;
  if (hosts.some(({ hasBusyLink }) => hasBusyLink)) return `${otherNetwork} ${cores}`;
  // Nothing points to the link, so the host's other interfaces are not offered.
  return `${cores} ${inUse} ${howToChoose([], choice)} ${sendLess}`;
}

/**
 * Names the hosts with a backlog, in a sentence that ends with a space. Without any, it is empty. The longest comes
 * first, because a slow link also fills the queues of the hosts that send to it.
 */
export function saturatedLinks(
  members: readonly Pick<Member, 'rank' | 'host'>[],
  backlogByRank: readonly number[],
): string {
  const names = members
    .map(({ rank, host }) => ({ host, backlog: backlogByRank[rank] ?? 0 }))
    .filter(({ backlog }) => backlog >= SATURATED_SHARE)
    .sort((a, b) => b.backlog - a.backlog)
    .map(({ host }) => host);
  if (names.length === 0) return '';
  return `A network link is saturated: data queues up on the way out of ${firstFew([...new Set(names)])}. `;
}

function coresRemedy(hosts: readonly HostFacts[], work: string): string | null {
  const names = hosts.filter(({ hasScarceCores }) => hasScarceCores).map(({ name }) => name);
  if (names.length === 0) return null;
  return `Cores are scarce on ${firstFew(names)}, which may slow ${work} down: give the job more cores, or stop other programs there.`;
}

function firstFew(texts: readonly string[]): string {
  const named = texts.slice(0, MAX_NAMED_HOSTS).map((text) => readable(text, MAX_NAME_CHARACTERS));
  return `${named.join(', ')}${texts.length > MAX_NAMED_HOSTS ? ' and so on' : ''}`;
}

function interfacesInUse(hosts: readonly HostFacts[]): string | null {
  const used = hosts.flatMap(({ name, interfaces: [first] }) => (first === undefined ? [] : `${first} on ${name}`));
  return used.length === 0 ? null : `The gradients travel through ${firstFew(used)}.`;
}

function howToChoose([first]: readonly HostFacts[], { isJoinedByHand }: NetworkChoice): string {
  const flag = isJoinedByHand
    ? "pass each host's address on it to join, as --host=ADDRESS"
    : "pass the first node's address on it as --rendezvous=ADDRESS";
  const others = first?.interfaces.slice(1, 1 + MAX_NAMED_HOSTS) ?? [];
  const offer = others.length === 0 ? '' : `; ${first?.name} also has ${others.join(', ')}`;
  return `If the hosts have a faster network, ${flag}${readable(offer, MAX_NAME_CHARACTERS)}.`;
}
