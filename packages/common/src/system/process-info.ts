import { readFileSync } from 'node:fs';
import { askProgramSync } from './ask-program.ts';
import { koffi } from './native.ts';

export interface ProcessInfo {
  readonly parent: number;
  /** The start time, which tells apart processes that had the same id. */
  readonly began: string;
  readonly command: string;
}

type Reader = (pid: number) => ProcessInfo | null;

let fromWindows: Reader | undefined;

/** Describes a process of this host. Returns null if it has ended or cannot be inspected. */
export function processInfo(pid: number, platform: NodeJS.Platform = process.platform): ProcessInfo | null {
  try {
    if (platform === 'win32') return (fromWindows ??= windowsReader())(pid);
    return platform === 'linux' ? fromProc(pid) : fromPs(pid);
  } catch {
    return null;
  }
}

function fromProc(pid: number): ProcessInfo | null {
  const stat = readFileSync(`/proc/${pid}/stat`, 'latin1');
  // The command, in parentheses, may hold any character. After it come the state, the parent and, 20th, the start.
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
  const isDead = fields[0] === 'Z' || fields[0] === 'X';
  const command = readFileSync(`/proc/${pid}/cmdline`, 'utf8').split('\0').join(' ').trim();
  return isDead ? null : { parent: Number(fields[1]), began: fields[19] ?? '', command };
}

function fromPs(pid: number): ProcessInfo | null {
  const columns = ['ppid=', 'state=', 'lstart=', 'command='].flatMap((column) => ['-o', column]);
  // The date would follow the user's language, and a laptop's time zone can change during a run.
  const env = { LC_ALL: 'C', TZ: 'UTC' };
  const line = askProgramSync('/bin/ps', ['-ww', ...columns, '-p', String(pid)], { env })?.stdout ?? '';
  // A line is `501 S+ Mon Nov 23 20:59:56 2026 node …`. That of a zombie, whose state is Z, does not match.
  const [, parent, began = '', command = ''] = /^(\d+) +[^Z ]\S* +((?:\S+ +){4}\S+) +(.*)$/.exec(line.trim()) ?? [];
  return parent === undefined ? null : { parent: Number(parent), began, command };
}

/** These are SYNCHRONIZE, PROCESS_QUERY_INFORMATION and PROCESS_VM_READ. */
const READ_ACCESS = 0x100000 | 0x400 | 0x10;
/** These offsets of 64-bit Windows are in winternl.h's PROCESS_BASIC_INFORMATION, PEB and RTL_USER_PROCESS_PARAMETERS. */
const OFFSETS = { peb: 8, parent: 40, parameters: 0x20, commandLine: 0x70 };

/** Returns a function that reads a process's information through the Win32 API, since Windows has no /proc. */
function windowsReader(): Reader {
  const kernel = koffi().load('kernel32.dll');
  const open = kernel.func('void *OpenProcess(uint32 access, int inherit, uint32 pid)');
  const close = kernel.func('int CloseHandle(void *handle)');
  const wait = kernel.func('uint32 WaitForSingleObject(void *handle, uint32 ms)');
  const getTimes = kernel.func('int GetProcessTimes(void *handle, void *creation, void *, void *, void *)');
  const readMemory = kernel.func('int ReadProcessMemory(void *handle, uint64 address, void *out, size_t size, void *)');
  const query = koffi().load('ntdll.dll').func('int NtQueryInformationProcess(void *, int, void *, uint32, void *)');
  return (pid) => {
    const handle: unknown = open(READ_ACCESS, 0, pid);
    if (handle === null) return null;
    const read = (address: bigint, offset: number, numBytes: number): Buffer => {
      const bytes = Buffer.alloc(numBytes);
      readMemory(handle, address + BigInt(offset), bytes, numBytes, null);
      return bytes;
    };
    try {
      const hasEnded = wait(handle, 0) === 0;
      if (hasEnded) return null;
      // PROCESS_BASIC_INFORMATION takes 48 bytes, and a FILETIME 8.
      const [basics, creation, unused] = [Buffer.alloc(48), Buffer.alloc(8), Buffer.alloc(8)];
      query(handle, /* ProcessBasicInformation */ 0, basics, basics.length, null);
      getTimes(handle, creation, unused, unused, unused);
      // The command line is in the process's own memory: environment block (PEB) → parameters → command line.
      const parameters = read(basics.readBigUInt64LE(OFFSETS.peb), OFFSETS.parameters, 8).readBigUInt64LE();
      // A UNICODE_STRING takes 16 bytes, with the text's length at byte 0 and its address at byte 8.
      const text = read(parameters, OFFSETS.commandLine, 16);
      const command = read(text.readBigUInt64LE(8), 0, text.readUInt16LE()).toString('utf16le');
      return {
        parent: basics.readUInt32LE(OFFSETS.parent),
        began: String(creation.readBigUInt64LE()),
        command: command.replaceAll('"', '').replaceAll('\\', '/'),
      };
    } finally {
      close(handle);
    }
  };
}
