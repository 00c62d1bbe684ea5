// Helpers for Circlet's other packages. Nothing here is promised to users.
export { differInDetail, matchCopies } from './copies/compare-squares.ts';
export { squareOfFile } from './copies/fingerprints.ts';
export { pixelDigest } from './image/pixel-digest.ts';
export { escapedLabel, ESCAPES_COLUMN } from './formats/table/label-cells.ts';
