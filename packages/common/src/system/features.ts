// Other modules ask what the system can do. Only the choice and the loading of TensorFlow's build ask for its name.
export const isWindows: boolean = process.platform === 'win32';

/** Only Linux describes processes in /proc, through which they also share memory files. */
export const HAS_PROC: boolean = process.platform === 'linux';

/** Linux's abstract socket names have no file, so nothing is left behind if a process dies. */
export const HAS_ABSTRACT_SOCKETS: boolean = process.platform === 'linux';

/** On Windows a file has no mode. It inherits its folder's access list, which in a user's profile is private. */
export const HAS_FILE_MODES: boolean = !isWindows;

/** On Windows a killed npx or Nx passes no signal on to its children. */
export const HAS_SIGNALS: boolean = !isWindows;

/** Windows hands variables to native libraries in a code page, which they take for UTF-8. */
export const HAS_UTF8_ENVIRONMENT: boolean = !isWindows;

/** On Linux, each connection can set how long and how often TCP retransmits. */
export const HAS_TCP_TIMEOUTS: boolean = process.platform === 'linux';
