import { createRequire } from 'node:module';

/** This is the version of the running Circlet release. */
export const CIRCLET_VERSION: string = (createRequire(import.meta.url)('../package.json') as { version: string })
  .version;
