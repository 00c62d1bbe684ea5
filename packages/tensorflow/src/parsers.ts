// These parsers of untrusted input are exported only for the fuzzer in tools/campaign. The public API is in index.ts.
export { InstallError } from './errors.ts';
export { cudaRequirements } from './install/install.ts';
export { unpackWheel } from './install/unpack.ts';
