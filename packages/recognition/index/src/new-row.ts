// Turns an item that a caller adds into the row of a store.
import { resolve } from 'node:path';
import { readable } from '@circlet/common';
import { imageDigest, NoFaceError } from '@circlet/data';
import { fingerprintOfFile } from '@circlet/data/copies';
import { pixelDigest } from '@circlet/data/internal';
import type { EmbeddedFace, EnrolmentWarning, IndexModel, NewItem } from './contract.ts';
import { IndexInputError } from './errors.ts';
import { checkedBox, checkedKeys, checkedLabel, checkedMetadata, imageBytes, pathOf, unitVector } from './inputs.ts';
import { boxText, cropsOf, embed, faceFault, isFaceModel, seekFacesIn } from './regions.ts';
import type { NewRow } from './store.ts';

/** A row with what is doubtful about its image. */
export interface CheckedRow extends NewRow {
  readonly warnings: readonly EnrolmentWarning[];
}

/** A given vector is that of a face in its photo if they are this similar. */
const SAME_FACE = 0.9;

/**
 * Validates an item and embeds it, unless it brings its own vector. The row stands for one face if the model is a face
 * model, else for the item's box, else for the whole image. A given vector is accepted even if no face is found.
 *
 * @param position - The item's position in its call, by which errors name it.
 * @throws IndexError, NoFaceError
 */
export async function newRow(item: NewItem, position: number, model: IndexModel): Promise<CheckedRow> {
  checkedKeys(item, 'image', 'vector', 'label', 'metadata', 'keepImage', 'box', 'faces');
  const { image, keepImage } = item;
  const fields = { label: checkedLabel(item.label), metadata: checkedMetadata(item.metadata) };
  const box = item.box === undefined ? undefined : checkedBox(item.box);
  if (image === undefined) {
    if ((box ?? item.faces) !== undefined) throw new IndexInputError('A box or a face needs its image. Give that too.');
    const vector = unitVector(item.vector as Float32Array, model);
    return { ...fields, vector, path: null, digest: null, image: null, fingerprint: null, warnings: [] };
  }
  const [path, bytes] = [pathOf(image), await imageBytes(image)];
  const givenVector = item.vector === undefined ? undefined : unitVector(item.vector, model);

  // The caller can choose a face by a box or a vector. All faces are then detected, and narrowed to those that fit.
  const isChosenByCaller = box !== undefined || givenVector !== undefined;
  let faces: readonly EmbeddedFace[] = [];
  if (isFaceModel(model)) {
    const scope = isChosenByCaller ? 'all' : 'main';
    faces = item.faces ?? (await model.embedFaces(path ?? bytes, { scope }));
    if (box !== undefined) faces = await seekFacesIn(model, bytes, faces, box);
    else if (givenVector !== undefined) faces = facesLike(faces, givenVector);
    if (faces.length === 0 && givenVector === undefined) {
      const name = path === null ? `Image ${position + 1}` : readable(path, 500);
      throw new NoFaceError(box === undefined ? name : `${name}, in the box ${boxText(box)}`);
    }
  }

  const [face] = faces; // The best fit comes first.
  let region: { box: EmbeddedFace['box']; landmarks?: EmbeddedFace['landmarks'] } | undefined;
  if (face !== undefined) region = { box: face.box, landmarks: face.landmarks };
  else if (box !== undefined) region = { box };
  const [crop] = region === undefined ? [] : await cropsOf(bytes, [region], model);
  const warnings = face === undefined ? [] : [otherFacesWarning(faces), faceFault(face)];
  // By default, the store keeps a copy only of an image that has no file.
  const keepsCopy = keepImage ?? path === null;
  const [digest, ofPixels] = [imageDigest(bytes), await pixelDigest(bytes)];
  return {
    ...fields,
    ...region,
    ...(region !== undefined && isChosenByCaller && { isChosen: isChosenByCaller }),
    vector: givenVector ?? (face ? unitVector(face.embedding, model) : await embed(model, crop ?? path ?? bytes)),
    path: path && resolve(path),
    digest,
    picture: ofPixels === null ? undefined : { pixelDigest: ofPixels, fileDigests: [digest] },
    image: keepsCopy ? (crop ?? bytes) : null,
    fingerprint: await fingerprintOfFile(crop ?? bytes),
    warnings: warnings.filter((warning) => warning !== null),
  };
}

/** Returns the face that a vector belongs to, as a list of one or none. */
function facesLike(faces: readonly EmbeddedFace[], vector: Float32Array): EmbeddedFace[] {
  const similarity = ({ embedding }: EmbeddedFace): number =>
    embedding.reduce((sum, value, at) => sum + value * (vector[at] as number), 0) / Math.hypot(...embedding);
  return faces
    .filter((face) => similarity(face) >= SAME_FACE)
    .sort((a, b) => similarity(b) - similarity(a))
    .slice(0, 1);
}

function otherFacesWarning(faces: readonly EmbeddedFace[]): EnrolmentWarning | null {
  const [main, next] = faces.map(({ box }) => boxText(box));
  if (next === undefined) return null;
  return {
    kind: 'other-faces',
    message: `The photo shows several faces, and the one in the box ${main} was enrolled. To choose another, give its box, such as ${next}.`,
  };
}
