import { fileURLToPath } from 'node:url';
import { build } from 'esbuild';

// Every image loader starts decoder processes. As one file, a decoder starts in a third of the CPU time that Node needs to find and link
// its modules. The bundle takes the place of tsc's output; sharp, koffi and the JPEG decoder are required at run time and stay outside.
await build({
  absWorkingDir: fileURLToPath(new URL('..', import.meta.url)),
  entryPoints: ['src/decoder/main.ts'],
  outfile: 'dist/decoder/main.js',
  bundle: true,
  platform: 'node',
  format: 'esm',
  target: 'node26',
  sourcemap: true,
  sourcesContent: false,
  logLevel: 'warning',
});
