// An error such as EIO or ECONNRESET may come from one bad sector or dead link, or from an outage. Only other reads,
// the probes, tell these apart.
import { access, constants, readdir, stat } from 'node:fs/promises';
import { dirname, extname, join } from 'node:path';
import { systemPath } from '../core/file-names.ts';
import type { ImageLocation, Images } from '../core/image-dataset.ts';
import { evenIndices, pickEvenly } from '../core/pick-evenly.ts';
import { readPluginImage } from '../custom/plugin-dataset.ts';
import { Containers, readWhole } from './read-file.ts';

/** With a prime number, the probes rarely fall on the same position in every class. */
const NUM_PROBES = 13;

/** An image that is stored by itself, and not in a container. */
export type Probe = Extract<ImageLocation, { readonly kind: 'file' | 'plugin' }>;

/** Returns a function that picks images from all over a data set. */
export function probesOf(images: Images): () => Probe[] {
  return () =>
    evenIndices(images.items.length, NUM_PROBES)
      .map((index) => images.locate(index))
      .filter((location) => location.kind === 'file' || location.kind === 'plugin');
}

/** Tells whether a file is missing or forbidden because its whole disk is. */
export async function isDiskGone({ kind, path }: ImageLocation, probes: readonly Probe[]): Promise<boolean> {
  // The images of a container that cannot be opened are not at fault.
  if (kind !== 'file') return kind !== 'plugin';
  const others = otherFiles(path, probes);
  const results = await Promise.allSettled(others.map((other) => access(systemPath(other), constants.R_OK)));
  return results.length > 0 && results.every(({ status }) => status === 'rejected');
}

/** Tells whether the rest of an image's source can be read: its plugin, its container, or its folder and data set. */
export async function isRestReadable(location: ImageLocation, probes: readonly Probe[]): Promise<boolean> {
  const { path } = location;
  if (location.kind === 'plugin') {
    const ofPlugins = probes.filter((probe) => probe.kind === 'plugin');
    const others = ofPlugins.filter((probe) => probe.path === path && probe.id !== location.id);
    return await halfSucceed(others.map(readPluginImage));
  }
  try {
    if (location.kind !== 'file') {
      const { size } = await stat(path);
      using containers = new Containers(/* runBlocking */ undefined);
      const offsets = evenIndices(size, NUM_PROBES);
      return await halfSucceed(offsets.map((offset) => containers.use(path, (read) => read(offset, 1))));
    }
    if (!(await halfSucceed(otherFiles(path, probes).map(readWhole)))) return false;
    // A folder may be a mount of its own.
    const inFolder = (await readdir(systemPath(dirname(path)))).map((name) => join(dirname(path), name));
    const siblings = inFolder.filter((other) => other !== path && extname(other) === extname(path));
    const reads = pickEvenly(siblings, NUM_PROBES).map(readWhole);
    return reads.length === 0 || (await halfSucceed(reads));
  } catch {
    return false;
  }
}

function otherFiles(path: string, probes: readonly Probe[]): string[] {
  return probes.filter((probe) => probe.kind === 'file' && probe.path !== path).map((probe) => probe.path);
}

/** One success may come from a cache, and one failure from another bad image, so at least half must succeed. */
async function halfSucceed(reads: readonly Promise<unknown>[]): Promise<boolean> {
  const numRead = (await Promise.allSettled(reads)).filter(({ status }) => status === 'fulfilled').length;
  return numRead > 0 && 2 * numRead >= reads.length;
}
