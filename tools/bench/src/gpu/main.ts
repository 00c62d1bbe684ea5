import { installNullGpu } from '@circlet/null-gpu';
import { runBench } from '../command-line.ts';
import { BYTE_VARIANTS, bytesTable, countBytes, countPeerBytes, type StepBytes } from './bytes.ts';
import { type GpuOptions, parseOptions, USAGE } from './options.ts';
import { timeScaling } from './scaling.ts';

async function printBytes({ classes, peerPython, json }: GpuOptions): Promise<void> {
  const installation = installNullGpu();
  const bytes: Record<string, StepBytes> = {};
  const peer = peerPython === null ? null : await countPeerBytes(peerPython, classes);
  if (peer !== null) bytes['PyTorch'] = peer.bytes;
  for (const [name, overrides] of Object.entries(BYTE_VARIANTS)) {
    bytes[name] = await countBytes(installation, classes, overrides);
  }
  console.log(`One step of face-r100 in bf16, with 128 images and ${classes} classes. These are counts, not speeds.`);
  if (peer !== null) console.log(`The peer is eager ${peer.version}, with autocast and channels-last.`);
  console.log(bytesTable(bytes, peer === null ? null : 'PyTorch'));
  if (json) console.log(JSON.stringify({ bytes }));
}

await runBench(parseOptions, USAGE, async (options) => {
  if (options.bytes) return await printBytes(options);
  const scaling = await timeScaling(options);
  if (options.json) console.log(JSON.stringify({ scaling }));
});
