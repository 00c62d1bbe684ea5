import type { ImageShape } from '../contract.ts';
import type { ImageLocation } from '../core/image-dataset.ts';
import type { TransformEntry } from '../custom/plugin-transforms.ts';
import type { ResizeOptions } from '../image/decode.ts';
import type { AugmentOptions } from '../transforms/augment.ts';

/** What is the same for all images of a loader. */
export interface DecoderSettings {
  readonly shape: ImageShape;
  readonly resize: ResizeOptions;
  readonly augment: AugmentOptions;
  /** These run after the augmentation. */
  readonly transforms?: readonly TransformEntry[];
  /** The plugins of the process that started the decoder. It loads them when an image first needs one. */
  readonly plugins?: { readonly files: readonly string[]; readonly hash: string };
  readonly seed: number;
  /** Images in work at once: the size of the process's own libuv pool. */
  readonly threads: number;
  /** Whether decoded images are kept for the next epoch. */
  readonly keepsImages: boolean;
}

export interface DecodeJob {
  readonly location: ImageLocation;
  /** Null: no augmentation. */
  readonly place: readonly [epoch: number, step: number, shard: number, index: number] | null;
}

export type ToDecoder =
  | {
      readonly kind: 'configure';
      readonly settings: DecoderSettings;
      /** Whether there is shared memory (shared-memory.ts). */
      readonly hasMemory: boolean;
    }
  | { readonly kind: 'decode'; readonly task: number; readonly jobs: readonly DecodeJob[] };

export type FromDecoder =
  | { readonly kind: 'ready' }
  | {
      readonly kind: 'decoded';
      readonly task: number;
      /** [jobs, height, width, channels]; zeros where an image is broken. */
      readonly pixels: Uint8Array | PlaceInMemory;
      readonly broken: readonly BrokenJob[];
    };

/** In shared memory, until the next task but one is sent. */
export interface PlaceInMemory {
  readonly offset: number;
  readonly numBytes: number;
}

/** Images per message: large enough to hide the way there and back, small enough to share a batch between processes. */
export const IMAGES_PER_TASK = 32;
/** One task in work, one waiting in the process, so that it never idles for an answer. */
export const TASKS_IN_FLIGHT = 2;

export interface BrokenJob {
  readonly jobIndex: number;
  readonly reason: string;
  /** A plugin is at fault and not the image, so the whole batch fails. */
  readonly isPluginFault?: boolean;
}
