import { installNullGpu } from '@circlet/null-gpu';
import { gpusOf, locateRuntime, startRuntime, tensorflowEngine } from '@circlet/tensorflow';
import { runBench } from '../command-line.ts';
import { columns, row } from '../report.ts';
import { GPU_TABLE, WHOLE_GPU_TABLE } from '../step/configuration.ts';
import { BYTE_VARIANTS, bytesTable, countBytes, countPeerBytes, type StepBytes } from './bytes.ts';
import { timeCopies } from './copies.ts';
import { type GpuOptions, parseOptions, USAGE } from './options.ts';
import { timeScaling } from './scaling.ts';
import { timeTable } from './table.ts';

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

/** Runs the GPU benchmark: the scaling over workers first, and then the measurements of one GPU. */
async function bench(options: GpuOptions): Promise<void> {
  if (options.bytes) return await printBytes(options);
  const scaling = await timeScaling(options);
  if (options.cpuWorkers !== null) {
    if (options.json) console.log(JSON.stringify({ scaling }));
    return;
  }
  const { directory } = locateRuntime();
  const runtime = startRuntime({ directory, intraOpThreads: options.threads, interOpThreads: 2 });
  if (gpusOf(runtime).length === 0) {
    throw new Error(
      `expected a GPU, but TensorFlow of ${directory} sees ${runtime.devices.map(({ type }) => type).join(', ')}; ` +
        'install the NVIDIA driver and run `npx nx run tensorflow:install` again, or set TF_CPP_MIN_LOG_LEVEL=0 to hear why',
    );
  }
  await using engine = tensorflowEngine(runtime);
  console.log('copy, MB       to device from device    busy %   (GB/s; event loop while reading)');
  const copies = await timeCopies(engine);
  for (const { megabytes, toDevice, fromDevice, busyShare } of copies) {
    console.log(row(megabytes, [toDevice, fromDevice]) + columns([100 * busyShare], 1));
  }
  const report = await timeTable(options, options.full ? WHOLE_GPU_TABLE : GPU_TABLE);
  if (report.geomean !== null) {
    console.log(`${report.geomean.toFixed(3)} times the peer's speed (geometric mean; above 1 is faster)`);
  }
  if (options.json) console.log(JSON.stringify({ ...report, copies, scaling }));
}

await runBench(parseOptions, USAGE, bench);
