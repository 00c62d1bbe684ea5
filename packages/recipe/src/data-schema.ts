import * as z from 'zod';
import { optionsSchema, transformSchema } from './plugin-schema.ts';
import { DATA_KINDS, type DataRecipe, RESIZE_KERNELS } from './recipe.ts';
import { count, fraction, nonNegative, nonNegativeInt, optionalText, positive } from './value-schemas.ts';

const range = (bound: z.ZodNumber) =>
  z.tuple([bound, bound]).refine(([min, max]) => min <= max, 'expected [min, max] with min at most max');

const randomResizedCrop = z.strictObject({
  scale: range(z.number().gt(0).max(1))
    .default([0.08, 1])
    .describe("Range of the crop's area, as a fraction of the image's."),
  ratio: range(positive)
    .default([3 / 4, 4 / 3])
    .describe("Range of the crop's width divided by its height."),
});

const jitterStrength = (name: string) =>
  nonNegative.max(10).default(0).describe(`The ${name} is multiplied by a factor within this distance of 1.`);

const colorJitter = z.strictObject({
  brightness: jitterStrength('brightness'),
  contrast: jitterStrength('contrast'),
  saturation: jitterStrength('saturation'),
  hue: nonNegative.max(0.5).default(0).describe('Largest shift of the hue, as a fraction of the colour circle.'),
  probability: fraction.default(1).describe('Probability that an image is jittered.'),
});

const classNames = z.array(z.string()).default([]);

const dataWeight = count.max(1000);

const data = z.strictObject({
  source: z
    .string()
    .nullable()
    .default(null)
    .describe('Path of the dataset (docs/train/data.md), or emoji for the built-in one. If it is null, pass --data.'),
  weight: dataWeight.optional().describe('How many times an epoch visits source, beside data.more. Default: 1.'),
  more: z
    .array(
      z.strictObject({
        source: z.string().min(1).describe('Path of the dataset.'),
        weight: dataWeight.optional().describe('How many times an epoch visits it. Default: 1.'),
      }),
    )
    .optional()
    .describe('Further datasets to train on, each with its own classes. Only source has held-out classes.'),
  kind: z
    .enum(DATA_KINDS)
    .default('auto')
    .describe('Format of the dataset. auto detects it from the file extension or the contents of the folder.'),
  readerVersion: z
    .union([z.literal(1), z.literal(2), z.literal(3), z.literal(4), z.literal(5), z.literal(6)])
    .default(6)
    .describe(
      'Version of the rules by which files become images, classes and splits (docs/train/data.md). A resumed run keeps its version.',
    ),
  layout: z
    .enum(['auto', 'classes', 'splits', 'names'])
    .default('auto')
    .describe(
      'How paths become labels: class folders, split folders such as train and val, or file names. auto refuses an ambiguous layout.',
    ),
  // For the folder a/b, the class is `a` with 1, `a/b` with `last`, and `b` with `name`.
  classLevel: z
    .union([z.enum(['auto', 'last', 'name']), count.max(99)])
    .default('auto')
    .describe(
      'Which of several levels of folders is the class: 1 for PERSON/VISIT, last for FAMILY/MEMBER, name for VISIT/PERSON. auto goes by the names.',
    ),
  unknownLabels: z
    .string()
    .default('auto')
    .describe(
      'Labels that mean "not identified", whose images are left out: auto for unknown, -1 and the like, keep for none, or a comma-separated list.',
    ),
  namePattern: optionalText.describe(
    'Regular expression whose groups id and camera, or first and second group, label a file name.',
  ),
  cameraPattern: optionalText.describe('Regular expression whose first group is the camera in a file name.'),
  columns: z
    .union([z.record(z.string(), z.union([z.string(), z.int().min(1)])), z.string().min(1)])
    .default({})
    .describe(
      'Columns of a table that are not recognised by their names, as { path: file, label: sku } or path=file,label=sku.',
    ),
  imageRoot: optionalText.describe("Folder that holds the images of a table; null: the table's folder."),
  options: optionsSchema.optional().describe('The options of a data set that a plugin defines.'),
  unlabeled: z
    .boolean()
    .optional()
    .describe('Also reads images that have no class. It needs a teacher, and no other loss. Default: false.'),
  outsideLinks: z
    .boolean()
    .default(false)
    .describe('Allows symbolic links that point outside the folder of the dataset.'),
  unseenEvery: nonNegativeInt
    .refine((every) => every !== 1, 'expected 0 or at least 2')
    .default(2)
    .describe(
      'Holds out every n-th class, in sorted order, for validation. 0 holds out none. A dataset with its own split keeps that split.',
    ),
  // A class's "side" is the split that it belongs to: train, validation or test.
  unseenBy: z
    .enum(['class', 'name', 'folder', 'image'])
    .default('class')
    .describe(
      'What unseenEvery counts: classes in sorted order; classes by a hash of their name, so that each keeps its side when others are added; the folders that hold them, such as alphabets; or the images of each class, for data with too few classes to hold any out.',
    ),
  classSides: z
    .strictObject({
      train: classNames.describe('Classes that are trained.'),
      validation: classNames.describe(
        'Classes that validate, with validation.by: name. With validation.by: image, only these classes give validation images, unless the list is empty.',
      ),
      test: classNames.describe('Classes that are held out, with unseenBy: name.'),
    })
    .optional()
    .describe('Classes whose side of a split by name is fixed, whatever the hash of their name.'),
  quarterTurns: z
    .boolean()
    .default(false)
    .describe(
      'Adds rotations of each training class by 90, 180 and 270 degrees as new classes, as is usual for Omniglot.',
    ),
  cacheFeatures: z
    .boolean()
    .optional()
    .describe(
      'Caches the output of frozen lower blocks in memory, up to 2 GiB per split and worker. optimizer.rateFactors must freeze an ONNX graph’s first blocks or a ViT’s lower half (with class-and-middle pooling, norm too). Augmentation, deterministic and training batch norms disable it. Default: false.',
    ),
  maxBroken: nonNegativeInt
    .default(100)
    .describe('Number of unreadable images that each worker may skip before the run fails.'),
  decoders: count
    .max(256)
    .nullable()
    .default(null)
    .describe(
      'Image-decoding processes for each worker, like num_workers in PyTorch. The batches do not depend on it. null: 1 on the CPU; on a GPU, three for every 4 cores of its share of the host, at most 16.',
    ),
  faces: z
    .boolean()
    .optional()
    .describe(
      "Finds each photo's main face and aligns it to the input size, in place of resizing the photo (docs/use/faces.md). Default: as the pretrained run or the prepared set does.",
    ),
  detector: z
    .string()
    .min(1)
    .optional()
    .describe('ONNX file or hf:// repository of the face detector, YuNet. Default: hf://opencv/face_detection_yunet.'),
  detectorSha256: z
    .string()
    .regex(/^[0-9a-f]{64}$/)
    .nullish()
    .describe("Hash of the face detector's file. A run fills it in, and keeps the file as detector.onnx."),
  resize: z
    .strictObject({
      kernel: z
        .enum(RESIZE_KERNELS)
        .default('linear')
        .describe('Interpolation method. The pil-… methods match Pillow bit for bit.'),
      fit: z
        .enum(['fill', 'cover'])
        .default('fill')
        .describe('fill stretches the image to the input size. cover keeps the aspect ratio and crops the center.'),
      cropFraction: z
        .number()
        .min(0.5)
        .max(1)
        .optional()
        .describe(
          "Resizes to the input size divided by this fraction, then crops the centre, like timm's crop_pct. At 224 pixels, 0.875 with fit: cover is Resize(256) and CenterCrop(224).",
        ),
      shrinkOnLoad: z
        .boolean()
        .optional()
        .describe(
          "Decodes a JPEG that is at least twice as large as needed at a reduced scale, like Pillow's draft mode. That is several times as fast, but no longer matches Pillow bit for bit. Pretrained models turn it on.",
        ),
      valueRange: z
        .union([
          z.literal('auto'),
          z.tuple([z.number(), z.number()]).refine(([black, white]) => black < white, 'expected black below white'),
        ])
        .optional()
        .describe(
          'The values that become black and white in images of more than 8 bits, such as [0, 4095]. auto, which a new run gets, chooses them for each image (docs/train/data.md).',
        ),
    })
    .prefault({})
    .describe('How images are resized to the input size.'),
  normalization: z
    .strictObject({
      mean: z.array(z.number()).min(1).default([127.5]).describe('Mean of each channel, on the scale 0 to 255.'),
      deviation: z
        .array(positive)
        .min(1)
        .default([127.5])
        .describe('Standard deviation of each channel, on the scale 0 to 255.'),
      bgr: z
        .boolean()
        .optional()
        .describe(
          'Reverses the channels after normalizing, for a network that takes BGR. The two lists stay in RGB order.',
        ),
    })
    .prefault({})
    .describe('Normalizes pixels as (pixel − mean) / deviation, like Normalize in torchvision.'),
  augmentation: z
    .strictObject({
      randomResizedCrop: randomResizedCrop
        .nullish()
        .describe(
          "torchvision's RandomResizedCrop of the whole image. In training it replaces resize.fit and resize.cropFraction.",
        ),
      colorJitter: colorJitter.nullish().describe("torchvision's ColorJitter."),
      rotation: nonNegative.max(180).default(0).describe('Largest random rotation in degrees, in either direction.'),
      scale: nonNegative.max(0.9).default(0).describe('Largest random zoom in or out, as a fraction of the size.'),
      flip: fraction.default(0).describe('Probability of a horizontal flip.'),
      cropPadding: nonNegativeInt.default(0).describe('Pixels of padding before a random crop of the same size.'),
      cropFill: nonNegativeInt
        .max(255)
        .nullable()
        .default(null)
        .describe(
          'Pixel value that fills the padding and the corners of a rotated image. null means 255 for emoji, and otherwise 0.',
        ),
      grey: fraction.default(0).describe('Probability of a conversion to grayscale.'),
      erase: fraction.default(0).describe('Probability of random erasing.'),
    })
    .prefault({})
    .describe('Random augmentation of the training images.'),
  transforms: z
    .array(transformSchema)
    .optional()
    .describe('Transforms that plugins define. They run on each training image in this order, after the augmentation.'),
  sampler: z
    .union([
      z.enum(['shuffled', 'class-balanced']),
      z.strictObject({
        P: count.describe('Number of classes in a global batch.'),
        K: count.describe('Number of images per class.'),
        cameras: z
          .boolean()
          .optional()
          .describe('Draws the images of a class from as many different cameras as possible.'),
        everyImage: z
          .boolean()
          .optional()
          .describe(
            'Draws each class in proportion to its size, as reid-strong-baseline does. An epoch leaves out the images that fill no group of K, and a class appears at most once in a step. Default: every class comes up equally often.',
          ),
      }),
    ])
    .default('shuffled')
    .describe(
      'shuffled visits each image once per epoch. class-balanced draws all classes equally often. { P, K } builds each batch from P classes with K images each, like MPerClassSampler.',
    ),
});

/** The keys of a recipe's `data`. */
export const dataSchema: z.ZodType<DataRecipe> = data;

/** Returns the keys of `data` for a recipe with plugins, whose `kind` may be any name. */
export function dataSchemaWithPlugins(): z.ZodType<DataRecipe> {
  return data.extend({ kind: z.string().min(1).default('auto'), options: optionsSchema.default({}) });
}
