import type { Recipe } from '@circlet/recipe';

/** Names a recipe's augmentations in one line, by the keys that change them. */
export function augmentationNote({ data: { augmentation, transforms = [], quarterTurns } }: Recipe): string {
  const { randomResizedCrop, colorJitter, rotation, scale, flip, cropPadding, grey, erase } = augmentation;
  const percent = (share: number): string => `${Number((100 * share).toPrecision(3))}%`;
  const names = [
    randomResizedCrop && `randomResizedCrop (${randomResizedCrop.scale.map(percent).join(' to ')} of the area)`,
    cropPadding > 0 && `cropPadding (${cropPadding} px)`,
    rotation > 0 && `rotation (±${rotation}°)`,
    scale > 0 && `scale (±${percent(scale)})`,
    ...Object.entries({ flip, colorJitter: colorJitter?.probability ?? 0, grey, erase }).map(
      ([key, probability]) => probability > 0 && `${key} (${percent(probability)} of the images)`,
    ),
    quarterTurns && 'data.quarterTurns',
    ...transforms.map(({ kind }) => `the transform ${kind}`),
  ].filter((name) => typeof name === 'string');
  if (names.length === 0) return 'The training images are not augmented.';
  return `Training augments the images (data.augmentation) with ${new Intl.ListFormat('en-GB').format(names)}.`;
}
