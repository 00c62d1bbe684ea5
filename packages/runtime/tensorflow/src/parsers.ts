// This entry point exports the installer's parsers of downloaded wheels for fuzz tests. The public API is index.ts.
export { InstallError } from './errors.ts';
export { cudaRequirements } from './install/install.ts';
export { unpackWheel } from './install/unpack.ts';
