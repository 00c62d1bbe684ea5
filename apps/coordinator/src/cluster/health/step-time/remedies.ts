import { commandLine } from '@circlet/common';
import { readable } from '@circlet/protocol';

/** What is known of one of the hosts that train. */
export interface HostFacts {
  readonly name: string;
  /** Its network interfaces, of which the first carries the gradients. The list is empty if no other host trains. */
  readonly interfaces: readonly string[];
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

export const INPUT_REMEDY: string = `If decoding is the limit, raise --decoders. If the storage is, copy the images to a local disk, or pack them into large files with '${commandLine('prepare')}'.`;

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
  return `${inUse} ${howToChoose(hosts, choice)} ${sendLess}`;
}

function interfacesInUse(hosts: readonly HostFacts[]): string | null {
  const used = hosts.flatMap(({ name, interfaces: [first] }) => (first === undefined ? [] : `${first} on ${name}`));
  if (used.length === 0) return null;
  const named = used.slice(0, MAX_NAMED_HOSTS).map((text) => readable(text, MAX_NAME_CHARACTERS));
  return `The gradients travel through ${named.join(', ')}${used.length > MAX_NAMED_HOSTS ? ' and so on' : ''}.`;
}

function howToChoose([first]: readonly HostFacts[], { isJoinedByHand }: NetworkChoice): string {
  const flag = isJoinedByHand
    ? "pass each host's address on it to join, as --host=ADDRESS"
    : "pass the first node's address on it as --rendezvous=ADDRESS";
  const others = first?.interfaces.slice(1, 1 + MAX_NAMED_HOSTS) ?? [];
  const offer = others.length === 0 ? '' : `; ${first?.name} also has ${others.join(', ')}`;
  return `To use another network, ${flag}${readable(offer, MAX_NAME_CHARACTERS)}.`;
}
