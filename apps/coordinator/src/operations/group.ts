// Groups unlabelled images, or the faces in them, and writes the groups as a table and a page.
import { existsSync, mkdirSync, statSync, writeFileSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { dirname, join, resolve, sep } from 'node:path';
import { formatCount, messageOf, readable, UsageError } from '@circlet/common';
import { relativePath } from '@circlet/common/system';
import { previewFile } from '@circlet/data';
import { FINGERPRINT_BYTES, fingerprintOfFile, matchFingerprints } from '@circlet/data/copies';
import { faceFault, groupVectors } from '@circlet/index';
import type { TaskContext } from '../processes/worker-program.ts';
import { type Group, type GroupedImage, groupsPage, groupsTable } from '../report/groups.ts';
import { SFACE } from '../settings/pinned-files.ts';
import { type LoadedModel, loadModel } from './load-model.ts';
import { embedBatches, type ImageFlags, type IndexFlags, openImages } from './use-index.ts';

export interface GroupFlags extends Omit<IndexFlags, 'index'>, Pick<ImageFlags, 'outsideLinks'> {
  readonly output: string;
}

export interface Grouping {
  readonly groups: readonly Group[];
  readonly alone: readonly GroupedImage[];
  readonly withoutFace: readonly string[];
  readonly broken: number;
  readonly imageRoot: string;
  readonly table: string;
  readonly page: string;
}

/** An image or a face with its embedding, which has length 1. */
interface Embedded {
  readonly image: GroupedImage;
  readonly vector: Float32Array;
  readonly isTooSmall: boolean;
}

interface Photo {
  readonly path: string;
  readonly parts: readonly Embedded[];
  readonly fingerprint: Uint8Array | null;
}

/** In two photos that look alike, a face or image is a copy of one that it is this similar to. */
const SAME_PICTURE = 0.9;

/** @throws UsageError, DataError, WorkerUsageError */
export async function group(source: string, flags: GroupFlags, context: TaskContext): Promise<Grouping> {
  const imageRoot = resolve(source);
  if (statSync(imageRoot, { throwIfNoEntry: false })?.isDirectory() !== true) {
    throw new UsageError(`${readable(source, 500)} is not a folder. Name the folder that holds the images.`);
  }
  const [table, page] = [resolve(flags.output, 'groups.csv'), resolve(flags.output, 'groups.html')];
  // A table among the images would become their labels for every other command.
  if (table.startsWith(join(imageRoot, sep))) {
    throw new UsageError(`The output ${dirname(table)} lies among the images. Name another with --output=FOLDER.`);
  }
  const taken = [table, page].find((path) => existsSync(path));
  if (taken !== undefined) {
    throw new UsageError(`${taken} exists, and may hold your corrections. Name a new folder with --output=FOLDER.`);
  }
  const { photos, broken } = await embedPhotos(source, flags, context);
  const { originals, copies } = await withoutCopies(photos);
  const usable = originals.filter(({ part }) => !part.isTooSmall);
  if (usable.length < originals.length) {
    context.onLine?.(
      `Faces that are too small to recognise stay alone: ${formatCount(originals.length - usable.length)}`,
    );
  }
  const rowsOfGroups = await groupVectors(
    usable.map(({ part }) => part.vector),
    { photos: usable.map(({ photo }) => photo), signal: context.signal },
  );
  const groups = rowsOfGroups
    .map((rows) => rows.map((row) => usable[row]?.part as Embedded))
    .map((parts) => [...parts, ...parts.flatMap((part) => copies.get(part) ?? [])])
    .sort((a, b) => b.length - a.length)
    .map((parts, at): Group => ({ label: `group-${at + 1}`, images: parts.map(({ image }) => image) }));
  const grouped = new Set(groups.flatMap(({ images }) => images));
  const alone = photos.flatMap(({ parts }) => parts.map(({ image }) => image)).filter((image) => !grouped.has(image));

  const html = await groupsPage(groups, alone, async ({ path, landmarks }) => {
    context.signal.throwIfAborted();
    return await readFile(join(imageRoot, path))
      .then((bytes) => previewFile(bytes, landmarks))
      .catch(() => null);
  });
  writeFileSync(table, groupsTable(groups, alone), { flag: 'wx' });
  writeFileSync(page, html, { flag: 'wx' });
  const withoutFace = photos.filter(({ parts }) => parts.length === 0).map(({ path }) => path);
  return { groups, alone, withoutFace, broken, imageRoot, table, page };
}

async function embedPhotos(
  source: string,
  { model: given, faces, plugin, threads, device, precision, outsideLinks = false, output }: GroupFlags,
  context: TaskContext,
): Promise<{ photos: Photo[]; broken: number }> {
  await using images = await openImages([source], { kind: 'folder', outsideLinks }, context, false);
  try {
    mkdirSync(output, { recursive: true });
  } catch (cause) {
    throw new UsageError(`Cannot make the output: ${messageOf(cause)}. Name another with --output=FOLDER.`, { cause });
  }
  const name = given ?? (faces === true ? SFACE.url : 'runs/latest');
  const model: LoadedModel = await loadModel(
    { model: name, plugin, threads, device, precision, maxBatch: 16 },
    context,
  );
  try {
    if (faces === true && !model.faces) {
      throw new UsageError(
        `--faces: ${readable(name, 500)} does not look for faces. Import it with --faces, or omit --model.`,
      );
    }
    const photos: Photo[] = [];
    for await (const batch of embedBatches(images, model, context, { scope: 'all' })) {
      for (const { path: file, name: id, bytes, vector, faces: found } of batch) {
        const path = file === null ? id : relativePath(source, file);
        const parts = found?.map((face): Embedded => ({
          image: { path, box: face.box, landmarks: face.landmarks },
          vector: face.embedding,
          isTooSmall: faceFault(face)?.kind === 'small-face',
        })) ?? [{ image: { path }, vector, isTooSmall: false }];
        photos.push({ path, parts, fingerprint: await fingerprintOfFile(bytes) });
      }
    }
    return { photos, broken: images.count - photos.length };
  } finally {
    await model.close();
  }
}

/** Returns the distinct images or faces with the number of their photo, and the copies of each. */
async function withoutCopies(
  photos: readonly Photo[],
): Promise<{ originals: { part: Embedded; photo: number }[]; copies: Map<Embedded, Embedded[]> }> {
  const fingerprints = photos.map(({ fingerprint }) => fingerprint ?? new Uint8Array(FINGERPRINT_BYTES));
  const firsts = await matchFingerprints(Buffer.concat(fingerprints));
  const originals: { part: Embedded; photo: number }[] = [];
  const copies = new Map<Embedded, Embedded[]>();
  const distinctOf = new Map<number, Embedded[]>();
  for (const [photo, { parts }] of photos.entries()) {
    const first = firsts[photo] as number;
    const distinct = distinctOf.get(first) ?? [];
    distinctOf.set(first, distinct);
    // Each earlier face stands for at most one face of this photo.
    const free = new Set(distinct);
    for (const part of parts) {
      const similarity = ({ vector }: Embedded): number =>
        vector.reduce((sum, value, at) => sum + value * (part.vector[at] as number), 0);
      const [original] = [...free]
        .filter((other) => similarity(other) >= SAME_PICTURE)
        .sort((a, b) => similarity(b) - similarity(a));
      if (original === undefined) {
        distinct.push(part);
        // A face that only a copy shows still belongs to the first photo.
        originals.push({ part, photo: first });
      } else {
        free.delete(original);
        if (!copies.get(original)?.push(part)) copies.set(original, [part]);
      }
    }
  }
  return { originals, copies };
}
