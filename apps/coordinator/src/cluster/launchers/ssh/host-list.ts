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

/** Returns the targets of ssh, one for each task. @throws UsageError */
export function hostsOf({ hosts: list, hostfile }: HostFlags, note: (text: string) => void): string[] {
  if (list !== undefined && hostfile !== undefined) throw new UsageError('Pass either --hosts or --hostfile.');
  if (hostfile !== undefined) return readHostfile(hostfile, note);
  const hosts = (list ?? '').split(',');
  if (hosts.every((host) => HOST.test(host))) return hosts;
  throw new UsageError(
    `--hosts: expected host names separated by commas, as in a,b or user@a,user@b, got '${list}'. To name a file of hosts, use --hostfile.`,
  );
}

/** Reads `a slots=8` of Open MPI and DeepSpeed, `a:8` of MPICH and Intel MPI, and PBS's line for each slot. */
function readHostfile(file: string, note: (text: string) => void): string[] {
  const lines = readTextFile('a list of hosts', file, MAX_HOSTFILE_BYTES).split(/\r\n?|\n/);
  const hosts: string[] = [];
  let hasSlots = false;
  for (const [index, line] of lines.entries()) {
    const refuse = (problem: string): never => {
      throw new UsageError(`--hostfile: line ${index + 1} of ${file} ${problem}`);
    };
    const text = line.replace(/(?:#|\/\/).*/, '').replaceAll(/\s*=\s*/g, '=');
    const [first, ...settings] = text.match(/\S+/g) ?? [];
    if (first === undefined) continue;
    // An IPv6 address has more than one colon.
    const [, name = first, count] = /^([^:]+):(\d+)$/.exec(first) ?? [];
    if (!HOST.test(name)) refuse(`begins with '${first}'. Write one host on each line, as in: a slots=8`);
    let user = '';
    for (const setting of settings) {
      const [, key = '', value = ''] = /^([^=]*)=(.+)$/.exec(setting) ?? [];
      if (/^user(?:[-_]?name)?$/.test(key) && HOST.test(value)) user = `${value}@`;
      else if (SLOT_KEYS.test(key)) hasSlots = true;
      else
        refuse(
          `has '${setting}', where only slots and a user may follow the host. Put each host on its own line, a port into ~/.ssh/config, and choose a network with --rendezvous.`,
        );
    }
    hasSlots ||= count !== undefined || hosts.includes(user + name);
    if (!hosts.includes(user + name)) hosts.push(user + name);
  }
  if (hosts.length === 0) throw new UsageError(`--hostfile: ${file} names no host. Write one on each line.`);
  if (hasSlots)
    note(`The slots in ${file} are not used: each host starts a worker for each GPU, unless you set --workers.`);
  return hosts;
}
