import type { ImageShape } from '../contract.ts';
import type { DiskFault } from '../core/disk-faults.ts';
import type { ImageLocation } from '../core/image-dataset.ts';
import type { TransformEntry } from '../custom/plugin-transforms.ts';
import type { ResizeOptions } from '../image/resize.ts';
import type { AugmentOptions } from '../transforms/augment.ts';

/** These settings apply to all images of a loader. */
export interface DecoderSettings {
  readonly shape: ImageShape;
  readonly resize: ResizeOptions;
  readonly augment: AugmentOptions;
  /** These run after the augmentation. */
  readonly transforms?: readonly TransformEntry[];
  /** The plugins of the process that started the decoder. It loads them when an image first needs one. */
  readonly plugins?: { readonly files: readonly string[]; readonly hash: string };
  readonly seed: number;
  /** This many images are decoded concurrently. It is the size of the process's libuv pool. */
  readonly threads: number;
  /** The file that keeps decoded images for the next epoch (image-cache.ts), and its number of slots. */
  readonly cache?: { readonly descriptor: number; readonly numImages: number } | undefined;
}

/** A job is one image to decode. A task is the group of jobs in one message from the loader to a decoder process. */
export interface DecodeJob {
  readonly location: ImageLocation;
  /** The image's index in its data set, which is its slot in the cache. */
  readonly itemIndex: number;
  /** These numbers seed the augmentation, and null disables it. `shard` is the micro-batch, which `index` indexes. */
  readonly position: readonly [epoch: number, step: number, shard: number, index: number] | null;
}

export type ToDecoder =
  | {
      readonly kind: 'configure';
      readonly settings: DecoderSettings;
      /** Whether the process has inherited shared memory for its results (shared-memory.ts). */
      readonly hasMemory: boolean;
      /** Whether it has inherited a file in which to note its reads (blocking-read.ts). */
      readonly notesReads: boolean;
    }
  | { readonly kind: 'decode'; readonly task: number; readonly jobs: readonly DecodeJob[] };

export type FromDecoder =
  | { readonly kind: 'ready' }
  /** A slow task is still making progress. */
  | { readonly kind: 'progress' }
  /** A read of the process has stalled, or with null, has ended. The parent decides how long it may. */
  | { readonly kind: 'disk'; readonly fault: DiskFault | null }
  | { readonly kind: 'note'; readonly text: string }
  | {
      readonly kind: 'decoded';
      readonly task: number;
      /** The shape is [jobs, height, width, channels]. A corrupt image is all zeros. */
      readonly pixels: Uint8Array | SharedMemoryRange;
      readonly broken: readonly FailedJob[];
    };

/** This locates a task's pixels in shared memory. They stay valid until two more tasks have been sent. */
export interface SharedMemoryRange {
  readonly offset: number;
  readonly numBytes: number;
}

/** A task of this size hides the IPC round trip, and still lets several processes share a batch. */
export const IMAGES_PER_TASK = 32;
/** A process works on one task and has another queued, so that it never waits for the parent. */
export const TASKS_IN_FLIGHT = 2;

export interface FailedJob {
  readonly jobIndex: number;
  readonly reason: string;
  /** The read has failed, so the image may be intact. */
  readonly fault?: DiskFault | null;
  /** A plugin is at fault and not the image, so the whole batch fails. */
  readonly isPluginFault?: boolean;
  /** The optional HEIC decoder is not installed, so the whole batch fails. */
  readonly isDecoderMissing?: boolean;
}
