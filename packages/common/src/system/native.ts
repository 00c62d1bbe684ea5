import { createRequire } from 'node:module';
import { constants } from 'node:os';
import type { default as Koffi, LibraryHandle } from 'koffi';
import { isWindows } from './features.ts';

/** Loads the foreign function interface, which most commands never need. */
export function koffi(): typeof Koffi {
  return createRequire(import.meta.url)('koffi') as typeof Koffi;
}

let openedLibC: LibraryHandle | undefined;

/** Opens the C library that native libraries use. On Windows, Node itself has another, which is linked into it. */
export function cLibrary(): LibraryHandle {
  // Loading null opens the running program's own symbols, which include libc's.
  return (openedLibC ??= koffi().load(isWindows ? 'ucrtbase.dll' : null));
}

/** Lets `getenv` see what was assigned to `process.env`. Windows' C library reads the environment only when it is loaded. */
export function shareEnvironment(): void {
  if (!isWindows) return;
  const put = cLibrary().func('int _wputenv_s(str16 name, str16 value)');
  // An empty value would remove the variable.
  for (const [name, value] of Object.entries(process.env)) if (value) put(name, value);
}

const [STDERR, O_WRONLY] = [2, 1];
const [STD_ERROR_HANDLE, HANDLE_FLAG_PROTECT_FROM_CLOSE] = [-12, 2];

/** On Windows, discards what native libraries write to stderr from now on. Node's own stderr stays as it is. */
export function discardNativeStderr(): void {
  const [libc, kernel] = [cLibrary(), koffi().load('kernel32.dll')];
  const setFlags = kernel.func('int SetHandleInformation(void *handle, uint32 mask, uint32 flags)');
  const handle: unknown = kernel.func('void *GetStdHandle(int which)')(STD_ERROR_HANDLE);
  // The two C libraries share this handle, and `_dup2` would close it.
  setFlags(handle, HANDLE_FLAG_PROTECT_FROM_CLOSE, HANDLE_FLAG_PROTECT_FROM_CLOSE);
  libc.func('int _dup2(int from, int to)')(libc.func('int _open(str path, int flags)')('NUL', O_WRONLY), STDERR);
  setFlags(handle, HANDLE_FLAG_PROTECT_FROM_CLOSE, 0);
  kernel.func('int SetStdHandle(int which, void *handle)')(STD_ERROR_HANDLE, handle);
}

const GET_MODULE_HANDLE_EX_FLAG_PIN = 1;

/** Loads a shared library, so that later ones find it and it is never unloaded. @throws The loader's message. */
export function pinLibrary(path: string): void {
  if (isWindows) {
    const pin = koffi().load('kernel32.dll').func('int GetModuleHandleExW(uint32 flags, str16 name, void *module)');
    const library = koffi().load(path);
    const isPinned = pin(GET_MODULE_HANDLE_EX_FLAG_PIN, path, Buffer.alloc(8)) !== 0;
    if (isPinned) library.unload(); // This releases only koffi's reference, and the library stays loaded.
    return;
  }
  const dlopen = cLibrary().func('void *dlopen(str path, int flags)');
  const dlerror = cLibrary().func('str dlerror()');
  // These are RTLD_LAZY, RTLD_GLOBAL and RTLD_NODELETE of dlfcn.h.
  const flags = process.platform === 'darwin' ? 0x1 | 0x8 | 0x80 : 0x1 | 0x100 | 0x1000;
  if (dlopen(path, flags) === null) throw new Error(String(dlerror()));
}

/** These are LOCK_EX and LOCK_NB of sys/file.h, on both Linux and macOS. */
const FLOCK_FLAGS = 2 | 4;
const ERROR_LOCK_VIOLATION = 33;

/**
 * Takes a lock that the kernel releases when the file is closed or its process dies. Returns false only if another
 * holds it, and so true on a file system without locks. The file must be open for reading.
 */
export function tryFileLock(descriptor: number): boolean {
  const node = koffi().load(null); // This opens the running program's own symbols.
  if (!isWindows) {
    const flock = node.func('int flock(int descriptor, int operation)');
    return flock(descriptor, FLOCK_FLAGS) === 0 || koffi().errno() !== constants.errno.EWOULDBLOCK;
  }
  const kernel = koffi().load('kernel32.dll');
  const lock = kernel.func('int LockFile(void *file, uint32, uint32, uint32 numBytes, uint32)');
  const lastError = kernel.func('uint32 GetLastError()');
  const handle: unknown = node.func('void *uv_get_osfhandle(int descriptor)')(descriptor);
  // This locks the first byte. LockFile takes the offset (0, 0) and the length (1, 0) as low and high 32-bit halves.
  return lock(handle, 0, 0, /* numBytes */ 1, 0) !== 0 || lastError() !== ERROR_LOCK_VIOLATION;
}
