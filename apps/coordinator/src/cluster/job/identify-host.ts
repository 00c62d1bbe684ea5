import { isBehindNat } from '@circlet/common/internal';
import { type ControlBodies, hostAndPort } from '@circlet/protocol';
import type { MemberState } from '../membership/state.ts';

type Join = ControlBodies['join'];

/**
 * Adds to a worker's `join` what only the coordinator can see. Machines that were cloned from one image share a name, so
 * the later ones become `ubuntu#2` and so on, and a label then stands for one machine in all decisions and messages.
 *
 * @param endpoint - The address of the coordinator's socket.
 */
export function identifyHost(join: Join, members: readonly MemberState[], endpoint: string): Join {
  const { machine = '', address = '' } = join;
  const neighbor = members.find((member) => machine !== '' && member.join.machine === machine)?.join;
  // A host that has rebooted is a new machine, and takes its name back from its disconnected workers.
  const isTaken = (label: string): boolean =>
    machine !== '' && members.some((member) => !member.isDisconnected && member.join.host === label);
  let host = neighbor?.host ?? join.host;
  for (let number = 2; neighbor === undefined && isTaken(host); number++) host = `${join.host}#${number}`;
  // Reading the kernel's connections takes milliseconds, so it is done once for each host.
  const isTranslated =
    neighbor?.address === address ? neighbor.isBehindNat : isBehindNat(address, hostAndPort(endpoint).port);
  return { ...join, host, ...(isTranslated === true && { isBehindNat: true }) };
}
