import { writeSync } from 'node:fs';
import { messageOf, onStopSignals, resetSignals } from '@circlet/common';
import { withSourceStack } from '@circlet/common/internal';
import { fitAddressSpace } from '@circlet/common/system';
import { forEachIndex } from '@circlet/common/internal/waiting';
import { isPluginError, mustMatchPlugins, usePlugins } from '@circlet/plugins';
import { diskFaultOf } from '../core/disk-faults.ts';
import { nameOf } from '../core/read-or-skip.ts';
import { watchDisk } from '../core/retry-read.ts';
import { applyTransforms } from '../custom/plugin-transforms.ts';
import { HeicDecoderMissingError } from '../errors.ts';
import { cacheSlot } from '../image/image-cache.ts';
import { imageReader, type ImageReader } from '../image/read-image.ts';
import { setSharpLoader } from '../image/sharp.ts';
import { augmentImage, trainingCrop } from '../transforms/augment.ts';
import { notingBlockingReads } from './blocking-read.ts';
import type { FailedJob, DecodeJob, DecoderSettings, FromDecoder, ToDecoder } from './messages.ts';
import { CACHE_DESCRIPTOR, CHILD_DESCRIPTOR, pixelSender } from './shared-memory.ts';

/**
 * Runs a decoder process, which reads, decodes and augments images like a `DataLoader` worker. Each message is a task:
 * a list of jobs of one image each. It is a separate process because sharp uses libuv's thread pool, for which it would
 * compete with blocking TensorFlow calls in the training worker.
 */
function main(): void {
  fitAddressSpace();
  resetSignals();
  process.on('uncaughtExceptionMonitor', withSourceStack);
  setSharpLoader((load) => {
    try {
      const sharp = load();
      // Images are decoded in parallel, with one thread each. None is decoded twice in a row, so a cache is useless.
      sharp.concurrency(1);
      sharp.cache(false);
      return sharp;
    } catch (error) {
      // A broken installation must not pass for corrupt images, which the loader would replace.
      writeSync(process.stderr.fd, `sharp cannot be loaded; reinstall it with npm ci: ${firstLine(error)}\n`);
      process.exit(1);
    }
  });
  // The IPC channel closes whenever the parent dies, even after kill -9.
  process.on('disconnect', () => process.exit(0));
  // Ctrl-C reaches the whole process group; the parent still wants the batches of its last step.
  onStopSignals(() => undefined);
  watchDisk({ onWait: (fault) => reply({ kind: 'disk', fault }), warn: () => undefined, waitsForever: true });

  let settings: DecoderSettings | null = null;
  let reader: ImageReader | null = null;
  // This puts pixels into shared memory if it can, and returns what the reply carries. `configure` replaces it.
  let packPixels = pixelSender(/* imageBytes */ 0, /* descriptor */ null);
  let previousTask: Promise<void> = Promise.resolve();
  process.on('message', (message: ToDecoder) => {
    if (message.kind === 'configure') {
      settings = message.settings;
      reader = imageReader({ ...settings.resize, runBlocking: notingBlockingReads(message.notesReads), onRangeNote });
      // With `hasMemory`, this process has inherited a shared-memory file as the file descriptor CHILD_DESCRIPTOR.
      packPixels = pixelSender(imageBytesOf(settings), message.hasMemory ? CHILD_DESCRIPTOR : null);
      return;
    }
    const { task, jobs } = message;
    previousTask = previousTask.then(async () => {
      if (settings === null || reader === null) throw new Error('decode before configure');
      const { pixels, broken } = await decodeAll(jobs, settings, reader);
      reply({ kind: 'decoded', task, pixels: packPixels(pixels), broken });
    });
  });
  reply({ kind: 'ready' });
}

const sentNotes = new Set<string>();

/** Tells the parent, once for each text, how images of more than 8 bits were mapped to 8. */
function onRangeNote(text: string): void {
  if (!sentNotes.has(text)) reply({ kind: 'note', text });
  sentNotes.add(text);
}

/** A task of large photos may outlast the parent's watchdog, so its progress is reported at this interval. */
const PROGRESS_INTERVAL_MS = 1_000;

let pluginsLoaded: Promise<void> | undefined;

/** Loads the user's plugin files, and throws if they differ from those that the parent process loaded. */
async function loadPlugins({ plugins }: DecoderSettings): Promise<void> {
  mustMatchPlugins(await usePlugins(plugins?.files), { plugins: plugins?.files, pluginsHash: plugins?.hash });
}

/** Tasks run in turn and share this buffer, since the page faults of a new one are costly. */
let taskBuffer = new Uint8Array(0);

/** Decodes and augments a task's images into one buffer, and lists those that are corrupt. */
async function decodeAll(
  jobs: readonly DecodeJob[],
  settings: DecoderSettings,
  reader: ImageReader,
): Promise<{ pixels: Uint8Array; broken: FailedJob[] }> {
  const { shape, augment, transforms = [], seed, threads, cache } = settings;
  const imageBytes = imageBytesOf(settings);
  const numBytes = jobs.length * imageBytes;
  if (taskBuffer.length < numBytes) taskBuffer = new Uint8Array(numBytes);
  const pixels = taskBuffer.subarray(0, numBytes);
  const broken: FailedJob[] = [];
  let reportedMs = performance.now();
  await forEachIndex(jobs.length, threads, async (jobIndex) => {
    // `position` is [epoch, step, micro-batch, index in it] and seeds the augmentation. Null disables it.
    const { location, itemIndex, position } = jobs[jobIndex] as DecodeJob;
    try {
      const isTransformed = position !== null && transforms.length > 0;
      if (isTransformed || location.kind === 'plugin') {
        pluginsLoaded ??= loadPlugins(settings);
        await pluginsLoaded;
      }
      const crop = position === null ? undefined : trainingCrop(augment, [seed, ...position]);
      const slot = cache && cacheSlot(CACHE_DESCRIPTOR, cache.numImages, imageBytes, itemIndex);
      const values = await reader.read(location, shape, crop, slot);
      if (position !== null) augmentImage(values, shape, augment, [seed, ...position]);
      if (isTransformed) await applyTransforms(values, shape, transforms, [seed, ...position]);
      pixels.set(values, jobIndex * imageBytes);
    } catch (error) {
      // A corrupt image is an ordinary result here. The loader counts and replaces it.
      pixels.fill(0, jobIndex * imageBytes, (jobIndex + 1) * imageBytes);
      broken.push({
        jobIndex,
        reason: firstLine(error),
        fault: diskFaultOf(error, nameOf(location)),
        ...(isPluginError(error) && { isPluginFault: true }),
        ...(error instanceof HeicDecoderMissingError && { isDecoderMissing: true }),
      });
    }
    if (performance.now() - reportedMs < PROGRESS_INTERVAL_MS) return;
    reportedMs = performance.now();
    reply({ kind: 'progress' });
  });
  return { pixels, broken };
}

function imageBytesOf({ shape }: DecoderSettings): number {
  return shape.height * shape.width * shape.channels;
}

function firstLine(error: unknown): string {
  return messageOf(error).split('\n', 1)[0]?.trim() ?? '';
}

function reply(message: FromDecoder): void {
  process.send?.(message);
}

main();
