// An item or a query may be a part of an image: a face, or a box that the caller gives.
import { messageOf } from '@circlet/common';
import { CROPPED_FACE, croppedFiles, imageDigest } from '@circlet/data';
import { fingerprintOfFile } from '@circlet/data/copies';
import { areaOf, sharedArea } from '@circlet/data/faces';
import { maybeCroppedFiles, pixelDigest } from '@circlet/data/internal';
import type { EmbeddedFace, EnrolmentWarning, FaceSearch, ImageSource, IndexItem, IndexModel } from './contract.ts';
import { IndexInputError } from './errors.ts';
import { imageBytes, maybeImageBytes, unitVector } from './inputs.ts';
import type { Picture, Store } from './store.ts';
import { readsOfStore } from './store-reads.ts';

/** A box is left, top, right and bottom in pixels. Like landmarks, it alternates x and y. */
type Box = readonly number[];
type Region = Pick<IndexItem, 'box' | 'landmarks'>;
/** All that cropping needs of a model. */
type Range = Pick<IndexModel, 'valueRange'>;
type FaceModel = IndexModel & Required<Pick<IndexModel, 'embedFaces'>>;

/** Smaller faces resemble each other more than their owners. */
const MIN_FACE_PIXELS = 32;
const MIN_SHARPNESS = 0.4;

export function isFaceModel(model: IndexModel): model is FaceModel {
  return model.faces === true && model.embedFaces !== undefined;
}

/** Embeds one image. The model gathers concurrent calls into batches. */
export async function embed(model: IndexModel, image: Uint8Array | string): Promise<Float32Array> {
  return unitVector((await model.embed([image]))[0] as Float32Array, model);
}

let lastCrop: Promise<unknown> = Promise.resolve();

/** Images take turns to be cropped, because each is held at full size. @throws IndexError */
function inTurn<Crops>(crop: () => Promise<Crops>): Promise<Crops> {
  const crops = lastCrop.then(crop);
  lastCrop = crops.catch(() => undefined);
  return crops.catch((cause: unknown) => {
    throw new IndexInputError(`Cannot crop the image: ${messageOf(cause)}.`, { cause });
  });
}

/** Returns each region as an image file. @throws IndexError */
export function cropsOf(bytes: Uint8Array, regions: readonly Region[], { valueRange }: Range): Promise<Buffer[]> {
  return inTurn(() => croppedFiles(bytes, regions, { valueRange }));
}

/** What a box of an image shows. `face` is the one that a face model has found there. */
interface EmbeddedBox {
  readonly embedding: Float32Array;
  readonly face?: EmbeddedFace;
}

/** Embeds the crop, or the face, in each box. A box outside the image or without a face gets null. */
export async function embedBoxes(
  model: IndexModel,
  image: ImageSource,
  boxes: readonly Box[],
): Promise<(EmbeddedBox | null)[]> {
  if (boxes.length === 0) return [];
  const bytes = await imageBytes(image);
  if (isFaceModel(model)) {
    const found = await model.embedFaces(bytes);
    const faces = await Promise.all(boxes.map((box) => seekFacesIn(model, bytes, found, box)));
    return faces.map(([face]) => (face === undefined ? null : { embedding: face.embedding, face }));
  }
  const crops = await inTurn(() => maybeCroppedFiles(bytes, boxes, { valueRange: model.valueRange }));
  const embeddings = (await model.embed(crops.filter((crop) => crop !== null))).values();
  return crops.map((crop) => crop && { embedding: embeddings.next().value as Float32Array });
}

/** Returns the faces that lie mostly in a box, or around it, with the best fit first. */
function facesIn(faces: readonly EmbeddedFace[], box: Box): EmbeddedFace[] {
  const shared = (face: EmbeddedFace): number => sharedArea(face.box, box);
  const iou = (face: EmbeddedFace): number => shared(face) / (areaOf(face.box) + areaOf(box) - shared(face));
  return faces
    .filter((face) => shared(face) > 0.5 * Math.min(areaOf(face.box), areaOf(box)))
    .sort((a, b) => iou(b) - iou(a));
}

/** Works as {@link facesIn}, but searches a close-up of the box if the search of the whole photo found no face there. */
export async function seekFacesIn(
  model: FaceModel,
  bytes: Uint8Array,
  found: readonly EmbeddedFace[],
  box: Box,
): Promise<EmbeddedFace[]> {
  const known = facesIn(found, box);
  if (known.length > 0) return known;
  const margin = Math.sqrt(areaOf(box)) / 2;
  const [left = 0, top = 0, right = 0, bottom = 0] = box;
  const edges = [left - margin, top - margin, right + margin, bottom + margin];
  const paddedBox = edges.map((edge) => Math.max(0, Math.round(edge)));
  const [closeUp] = await inTurn(() => maybeCroppedFiles(bytes, [paddedBox], { valueRange: model.valueRange }));
  if (closeUp == null) return [];
  // Each x (even index) is shifted by the close-up's left edge, and each y by its top edge.
  const toPhotoCoordinates = (points: Box): number[] =>
    points.map((value, at) => value + (paddedBox[at % 2] as number));
  const faces = await model.embedFaces(closeUp);
  return facesIn(
    faces.map((face) => ({
      ...face,
      box: toPhotoCoordinates(face.box),
      landmarks: toPhotoCoordinates(face.landmarks),
    })),
    box,
  );
}

/** Says why a face is too poor to recognise, or returns null. */
export function faceFault({
  box,
  sharpness = Infinity,
}: Pick<EmbeddedFace, 'box' | 'sharpness'>): EnrolmentWarning | null {
  const [left = 0, top = 0, right = 0, bottom = 0] = box;
  const side = Math.round(Math.max(right - left, bottom - top));
  const subject = `The face in the box ${boxText(box)}`;
  if (side < MIN_FACE_PIXELS) {
    const message = `${subject} is too small to recognise: it has ${side} pixels, and needs ${MIN_FACE_PIXELS}. Use a closer photo.`;
    return { kind: 'small-face', message };
  }
  const message = `${subject} is blurred, and may match other blurred faces. Use a sharper photo.`;
  return sharpness < MIN_SHARPNESS ? { kind: 'blurred-face', message } : null;
}

/** Tiny faces match each other, so scoring and calibration skip them. Given no sharpness, `faceFault` checks size. */
export function isTinyFace({ box, landmarks }: Region): boolean {
  return box !== undefined && landmarks !== undefined && faceFault({ box }) !== null;
}

export function boxText(box: Box): string {
  return box.map(Math.round).join(',');
}

/** Tells whether a file has the pixels of a picture, whatever its tags. */
export async function hasPicture(bytes: Uint8Array, picture: Picture | undefined): Promise<boolean> {
  if (picture === undefined) return false;
  return picture.fileDigests.includes(imageDigest(bytes)) || (await pixelDigest(bytes)) === picture.pixelDigest;
}

/** A fingerprint ends in a checksum of its pixels, so an equal one stands in for a picture that was never stored. */
export function isSameFingerprint(one: Uint8Array | null | undefined, other: Uint8Array | null | undefined): boolean {
  return one != null && other != null && Buffer.compare(one, other) === 0;
}

/** Tells whether a file is an item's photo, whatever its tags. */
export async function isPhotoOf(store: Store, item: IndexItem, bytes: Uint8Array, range: Range): Promise<boolean> {
  if (imageDigest(bytes) === item.digest) return true;
  const picture = (await store.pictures([item.id])).get(item.id);
  if (picture !== undefined) return await hasPicture(bytes, picture);
  const [image] = item.box === undefined ? [bytes] : await cropsOf(bytes, [item], range).catch(() => []);
  const stored = (await store.fingerprints([item.id])).get(item.id);
  return isSameFingerprint(stored, image && (await fingerprintOfFile(image)));
}

/** Returns the kept copy of an item's image or crop, or else the file at its path if that still has the same picture. */
async function fileOf(store: Store, item: IndexItem, range: Range): Promise<{ bytes: Buffer; isCrop: boolean } | null> {
  const storedCopy = await store.image(item.id);
  if (storedCopy !== null && item.box !== undefined) return { bytes: storedCopy, isCrop: true };
  const bytes = storedCopy ?? (item.path === null ? null : await maybeImageBytes(item.path, readsOfStore(store)));
  return bytes !== null && (await isPhotoOf(store, item, bytes, range)) ? { bytes, isCrop: false } : null;
}

/** Returns an item's image or crop, or null if it is lost. */
export async function imageOf(store: Store, item: IndexItem, model: Range): Promise<Buffer | null> {
  const file = await fileOf(store, item, model);
  if (file === null || file.isCrop || item.box === undefined) return file?.bytes ?? null;
  return (await cropsOf(file.bytes, [item], model))[0] as Buffer;
}

/** Embeds the same image, face or box with another model. It returns null if that is lost. */
export async function embedAgain(store: Store, item: IndexItem, model: IndexModel): Promise<Float32Array | null> {
  const { box, landmarks } = item;
  if (box === undefined || landmarks === undefined || !isFaceModel(model)) {
    const image = await imageOf(store, item, model);
    return image && (await embed(model, image));
  }
  const file = await fileOf(store, item, model);
  if (file === null) return null;
  // The face is not detected again. In a stored crop it always lies at CROPPED_FACE.
  const face: NonNullable<FaceSearch['face']> = file.isCrop ? CROPPED_FACE : { box, landmarks };
  const [same] = facesIn(await model.embedFaces(file.bytes, { face }), face.box);
  return same === undefined ? null : unitVector(same.embedding, model);
}
