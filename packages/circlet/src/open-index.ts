import type { ImageIndex, OpenIndexOptions } from '@circlet/index';

/**
 * Opens or creates an index of labelled images, in a folder or at a `postgres://` URL.
 *
 * @example
 * const model = await loadModel('runs/latest');
 * const index = await openIndex('products', { model });
 * const id = await index.add('a.jpg', { label: 'blue-mug' });
 * const { label, similarity } = await index.identify('b.jpg'); // The label is null for a stranger.
 * await index.remove(id);
 * await index.close();
 * await model.close();
 */
export async function openIndex(location: string, options?: OpenIndexOptions): Promise<ImageIndex> {
  // Plugin files import this package in every process, so the index's libraries are loaded only here.
  return (await import('@circlet/index')).openIndex(location, options);
}
