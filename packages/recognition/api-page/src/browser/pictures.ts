// Shows the pictures of items. Each is fetched only when it comes near the screen.
import { tag } from './dom.ts';
import { linkTo } from './labels.ts';
import { type Item, itemById, listItems, send } from './server.ts';

const loaders = new WeakMap<Element, () => Promise<void>>();
const observer = new IntersectionObserver(
  (entries) => {
    for (const { target } of entries.filter(({ isIntersecting }) => isIntersecting)) {
      observer.unobserve(target);
      loaders
        .get(target)?.()
        .catch(() => target.classList.add('missing'));
    }
  },
  { rootMargin: '200px' },
);

function lazy(node: HTMLElement, load: () => Promise<Node[]>): HTMLElement {
  loaders.set(node, async () => node.replaceChildren(...(await load())));
  observer.observe(node);
  return node;
}

/** Resolves when the image shows the file, and rejects if the browser cannot read it. */
export function setSource(image: HTMLImageElement, file: Blob): Promise<void> {
  const url = (image.src = URL.createObjectURL(file));
  return image.decode().finally(() => URL.revokeObjectURL(url));
}

/** Returns the picture of an item by its id, or of a lone picture by its key. */
export function thumbnail(id: number | string): HTMLElement {
  return lazy(tag('span', { class: 'thumbnail' }), async () => {
    const image = tag('img', { alt: '' });
    // An `img` element cannot send the token.
    const sent =
      typeof id === 'number' ? send('GET', `items/${id}/thumbnail`) : send('GET', 'alone/thumbnail', { key: id });
    await setSource(image, await (await sent).blob());
    return [image];
  });
}

/** Returns the pictures of a label's first items. */
export function picturesOf(label: string, limit: number): HTMLElement {
  const blank = tag('span', { class: limit === 1 ? '' : 'strip' }, tag('span', { class: 'thumbnail' }));
  return lazy(blank, async () => (await listItems({ label, limit })).items.map(({ id }) => thumbnail(id)));
}

/** Returns a picture with its label, which leads to that label's items. */
export function tile(label: string, picture: HTMLElement, note = ''): HTMLElement {
  const name = tag('strong', { dir: 'auto', title: label }, label);
  return tag('a', { class: 'tile', href: linkTo(label) }, picture, name, tag('span', { class: 'about' }, note));
}

export function itemTile({ id, label }: Item, note = ''): HTMLElement {
  return tile(label, thumbnail(id), note);
}

/** Returns the tile of an item whose label is not known yet. */
export function tileById(id: number): HTMLElement {
  return lazy(tag('span', {}, tag('span', { class: 'thumbnail' })), async () => {
    const item = await itemById(id);
    return item === undefined ? [] : [itemTile(item)];
  });
}
