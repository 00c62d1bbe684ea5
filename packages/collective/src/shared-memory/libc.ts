import { HAS_PROC } from '@circlet/common/system';
import koffi from 'koffi';

/** The calls of the C library that shared memory needs and Node does not offer. */
export interface LibC {
  /** Returns the file descriptor of new anonymous memory, or a negative number if the system refuses. */
  memfdCreate(name: string): number;
  /** Replaces the pages at `address` by a shared mapping of a file, or by private zeros if `descriptor` is null. */
  mapAt(address: bigint, bytes: number, descriptor: number | null): void;
  memcpy(target: bigint, source: bigint, bytes: number): void;
  /** Initializes a semaphore of value 0 that processes can share. */
  semInit(address: bigint): void;
  semPost(address: bigint): void;
  /** Blocks the calling thread until the semaphore is posted or `ms` have passed. */
  semWait(address: bigint, ms: number): void;
}

const MFD_CLOEXEC = 1;
const PROT_READ_WRITE = 3;
const [MAP_SHARED, MAP_PRIVATE, MAP_FIXED, MAP_ANONYMOUS] = [0x1, 0x2, 0x10, 0x20];

let libc: LibC | null | undefined;

/** Returns null on systems other than Linux. */
export function loadLibC(): LibC | null {
  libc ??= HAS_PROC ? open() : null;
  return libc;
}

function open(): LibC | null {
  try {
    const library = koffi.load(null);
    const memfdCreate = library.func('int memfd_create(const char *name, unsigned int flags)');
    const mmap = library.func('void *mmap(void *addr, size_t len, int prot, int flags, int fd, int64_t off)');
    const memcpy = library.func('void memcpy(void *dest, const void *src, size_t n)');
    const semInit = library.func('int sem_init(void *sem, int pshared, unsigned int value)');
    const semPost = library.func('int sem_post(void *sem)');
    const semTimedWait = library.func('int sem_timedwait(void *sem, const int64_t *timespec)');
    const deadline = new BigInt64Array(2);
    return {
      memfdCreate: (name) => memfdCreate(name, MFD_CLOEXEC) as number,
      mapAt(address, bytes, descriptor) {
        const flags = MAP_FIXED | (descriptor === null ? MAP_PRIVATE | MAP_ANONYMOUS : MAP_SHARED);
        if (mmap(address, bytes, PROT_READ_WRITE, flags, descriptor ?? -1, 0) !== address) {
          throw new Error(`mmap of ${bytes} bytes failed with errno ${koffi.errno()}`);
        }
      },
      memcpy: (target, source, bytes) => void memcpy(target, source, bytes),
      semInit: (address) => void semInit(address, 1, 0),
      semPost: (address) => void semPost(address),
      semWait(address, ms) {
        // eslint-disable-next-line circlet/monotonic-clock -- The call takes no other clock before glibc 2.30.
        const untilMs = Date.now() + ms;
        deadline[0] = BigInt(Math.floor(untilMs / 1000));
        deadline[1] = BigInt((untilMs % 1000) * 1_000_000);
        semTimedWait(address, deadline);
      },
    };
  } catch {
    // The C library is too old, or this process may not load native code.
    return null;
  }
}
