import { commandLine, isVirtual, listSome } from '@circlet/common';
import { NAT_ADVICE } from '@circlet/common/internal';
import { check, type Finding } from '../finding.ts';
import { grouped } from '../grouped.ts';
import { edgeFindings } from './edge-findings.ts';
import { measuredFindings } from './measured-findings.ts';
import type { HostCard } from './messages.ts';
import { portFindings } from './ports.ts';
import type { Edge } from './try-edge.ts';

/**
 * Returns the results of `circlet doctor`'s checks of a cluster. Each card is a host's description of itself, and each
 * edge is the test of the connection from one host to another.
 */
export function networkFindings(cards: readonly HostCard[], edges: readonly Edge[], numExpected: number): Finding[] {
  const names = cards.map(({ name, address }) => `${name} (${address})`);
  return [
    attendanceFinding(names, numExpected),
    ...cards.flatMap((card, index) => [
      addressFinding(card, names[index] as string),
      ...card.findings.map(({ check: checkName, severity, text }) => ({
        check: checkName,
        severity,
        text: `${names[index]}: ${text}`,
      })),
    ]),
    ...versionFindings(cards, names),
    ...sharedGpuFindings(cards, names),
    ...mtuFindings(cards, names),
    ...edgeFindings(edges, names, cards),
    ...portFindings(cards, edges, names),
    ...measuredFindings(edges, names),
  ];
}

function attendanceFinding(names: readonly string[], numExpected: number): Finding {
  const hosts = check('hosts');
  return names.length < numExpected
    ? hosts.error(
        `only ${names.length} of ${numExpected} hosts joined: ${listSome(names)}; ` +
          'start the doctor with --peer on the others, within --patience',
      )
    : hosts.ok(`all ${numExpected} hosts joined: ${listSome(names)}`);
}

function addressFinding({ address, interfaceName, virtual, isGiven, isBehindNat }: HostCard, name: string): Finding {
  const addresses = check('address');
  if (isBehindNat === true)
    return addresses.warning(`${name} is behind NAT, so another host sees it at another address. ${NAT_ADVICE}`);
  const how = isGiven ? 'as given on the command line' : 'following its route to the first host';
  const unusedInterfaces = virtual.length === 0 ? '' : `, not ${listSome(virtual)}`;
  return isVirtual(interfaceName)
    ? addresses.warning(
        `${name} uses ${interfaceName}, ` +
          'an interface for containers or virtual machines that other hosts can seldom reach; ' +
          'give its real address with --host',
      )
    : addresses.ok(
        `${name} uses ${address} on ${interfaceName === '' ? 'all interfaces' : interfaceName}, ${how}${unusedInterfaces}`,
      );
}

/** Reports where the hosts differ in their versions of Circlet, TensorFlow, cuDNN or Node, or in their processors. */
function versionFindings(cards: readonly HostCard[], names: readonly string[]): Finding[] {
  const versions = check('versions');
  const majorVersion = (version: string): string => version.replace(/\..*/, '');
  // This returns null if all hosts agree.
  const describeDifference = (what: string, value: (card: HostCard) => string | null): string | null => {
    const groups = hostNamesBy(cards, names, value);
    if (groups.size < 2) return null;
    return [...groups].map(([version, hosts]) => `${what}${version} on ${listSome(hosts)}`).join('; ');
  };
  const circlet = describeDifference('circlet ', (card) => card.circlet);
  const tensorflow = describeDifference('TensorFlow ', (card) => card.tensorflow);
  const cudnn = describeDifference('cuDNN ', (card) => card.cudnn ?? null);
  const node = describeDifference('Node ', (card) => majorVersion(card.node));
  const processors = describeDifference('', (card) => card.processor);
  const findings: Finding[] = [];
  if (circlet !== null) findings.push(versions.error(`${circlet}: install the same release on all hosts`));
  if (tensorflow !== null) {
    const remedy = `run ${commandLine('install')} of the same release on all hosts`;
    findings.push(versions.error(`${tensorflow}: the compiled graphs would differ; ${remedy}`));
  }
  if (cudnn !== null) {
    const remedy = "delete TensorFlow from Circlet's cache on the hosts that differ and install it again";
    findings.push(versions.warning(`${cudnn}: results and speed differ between them; ${remedy}`));
  }
  if (node !== null) {
    findings.push(versions.warning(`${node}: it works, but use one release of Node on all hosts to rule it out`));
  }
  if (processors !== null) {
    const text =
      `the CPUs differ: ${processors}. The slowest limits the speed, results depend on which host computes them, ` +
      'and bf16 is refused unless all or none support it; use identical hosts for reproducible results';
    findings.push(check('processor').warning(text));
  }
  if (circlet === null && tensorflow === null && cudnn === null && node === null) {
    const [first] = cards;
    const text = `circlet ${first?.circlet}, TensorFlow ${first?.tensorflow ?? 'nowhere'}, Node ${first && majorVersion(first.node)} on all hosts`;
    findings.push(versions.ok(text));
  }
  return findings;
}

/** Groups the host names by a property, and skips the hosts for which it is null. */
function hostNamesBy(
  cards: readonly HostCard[],
  names: readonly string[],
  value: (card: HostCard) => string | null,
): Map<string, string[]> {
  return grouped(
    cards.flatMap((card, index) => {
      const key = value(card);
      return key === null ? [] : [[key, names[index] as string] as const];
    }),
  );
}

/** Reports GPUs that several hosts list, as containers on one machine can, although each passes its own checks. */
function sharedGpuFindings(cards: readonly HostCard[], names: readonly string[]): Finding[] {
  const owners = grouped(
    cards.flatMap(({ gpus }, index) => [...new Set(gpus)].map((uuid) => [uuid, names[index] as string] as const)),
  );
  const shared = [...owners].filter(([, hostNames]) => hostNames.length > 1);
  if (shared.length === 0) return [];
  const who = listSome([...new Set(shared.flatMap(([, hostNames]) => hostNames))]);
  const what = `${shared.length === 1 ? 'one GPU' : `${shared.length} GPUs`} (${listSome(shared.map(([uuid]) => uuid))})`;
  return [
    check('gpu').error(
      `${who} share ${what}, and so would their workers; give each container GPUs of its own, or set CUDA_VISIBLE_DEVICES so that none is named twice`,
    ),
  ];
}

function mtuFindings(cards: readonly HostCard[], names: readonly string[]): Finding[] {
  const groups = hostNamesBy(cards, names, ({ mtu }) => (mtu === null ? null : String(mtu)));
  if (groups.size < 2) return [];
  const text = [...groups].map(([mtu, hostNames]) => `${mtu} on ${listSome(hostNames)}`).join('; ');
  return [
    check('mtu').warning(
      `the MTUs differ: ${text}; set the same on all hosts, or large frames may get lost on some path`,
    ),
  ];
}
