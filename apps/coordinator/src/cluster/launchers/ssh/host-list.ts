import { readTextFile, UsageError } from '@circlet/common';

/** The flags that name the hosts of a run over ssh. */
export interface HostFlags {
  readonly hosts?: string;
  readonly hostfile?: string;
}

const HOST = /^\w[\w.@:-]*$/;
const MAX_HOSTFILE_BYTES = 1 << 20;
/** These keys of Open MPI's and MPICH's host files say how many processes a host gets, or which cores they use. */
const SLOT_KEYS = /^(?:slots|(?:max[-_])?(?:slots|count|cpu)|(?:slots|count|cpu)[-_]max|binding)$/;

/** One line of a hostfile, or one item of `--hosts`. */
interface HostLine {
  readonly target: string;
  readonly hasSlots: boolean;
}

/** Returns the targets of ssh, one for each task. @throws UsageError */
export function hostsOf({ hosts: list, hostfile }: HostFlags, note: (text: string) => void): string[] {
  if (list !== undefined && hostfile !== undefined) throw new UsageError('Pass either --hosts or --hostfile.');
  const lines = hostfile === undefined ? parseList(list ?? '') : readHostfile(hostfile);
  const named = lines.map(({ target }) => target);
  // PBS's file has a line for each slot. A host that --hosts names twice gets two tasks.
  const targets = hostfile === undefined ? named : [...new Set(named)];
  if (targets.length < named.length || lines.some(({ hasSlots }) => hasSlots)) {
    note(
      `The slots in ${hostfile ?? '--hosts'} are not used: each host starts a worker for each GPU, unless you set --workers. An ssh port belongs in ~/.ssh/config.`,
    );
  }
  return targets;
}

function parseList(list: string): HostLine[] {
  const refuse = (): never => {
    throw new UsageError(
      `--hosts: expected host names separated by commas, as in a,b or user@a,user@b, got '${list}'. To name a file of hosts, use --hostfile.`,
    );
  };
  return list.split(',').map((item) => parseLine(item, refuse) ?? refuse());
}

function readHostfile(file: string): HostLine[] {
  const texts = readTextFile('a list of hosts', file, MAX_HOSTFILE_BYTES).split(/\r\n?|\n/);
  const lines = texts.flatMap((text, index) => {
    const refuse = (problem: string): never => {
      throw new UsageError(`--hostfile: line ${index + 1} of ${file} ${problem}`);
    };
    return parseLine(text.replace(/(?:#|\/\/).*/, ''), refuse) ?? [];
  });
  if (lines.length === 0) throw new UsageError(`--hostfile: ${file} names no host. Write one on each line.`);
  return lines;
}

/** Reads `a slots=8` of Open MPI and DeepSpeed, and `a:8` of MPICH and Intel MPI. Returns null for an empty text. */
function parseLine(text: string, refuse: (problem: string) => never): HostLine | null {
  const [first, ...settings] = text.replaceAll(/\s*=\s*/g, '=').match(/\S+/g) ?? [];
  if (first === undefined) return null;
  // An IPv6 address has more than one colon.
  const [, name = first, count] = /^([^:]+):(\d+)$/.exec(first) ?? [];
  if (!HOST.test(name)) refuse(`begins with '${first}'. Write one host on each line, as in: a slots=8`);
  let [user, hasSlots] = ['', count !== undefined];
  for (const setting of settings) {
    const [, key = '', value = ''] = /^([^=]*)=(.+)$/.exec(setting) ?? [];
    if (/^user(?:[-_]?name)?$/.test(key) && HOST.test(value)) user = `${value}@`;
    else if (SLOT_KEYS.test(key)) hasSlots = true;
    else
      refuse(
        `has '${setting}', where only slots and a user may follow the host. Put each host on its own line, a port into ~/.ssh/config, and choose a network with --rendezvous.`,
      );
  }
  return { target: user + name, hasSlots };
}
