// Shows the pictures of items. Each is fetched only when it comes near the screen.
import { tag } from './dom.ts';
import { linkTo } from './labels.ts';
import { type Item, listItems, send } from './server.ts';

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

export function thumbnail(id: number): HTMLElement {
  return lazy(tag('span', { class: 'thumbnail' }), async () => {
    const image = tag('img', { alt: '' });
    // An `img` element cannot send the token.
    await setSource(image, await (await send('GET', `items/${id}/thumbnail`)).blob());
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
    const { items } = await listItems({ after: id - 1, limit: 1 });
    return items.filter((item) => item.id === id).map((item) => itemTile(item));
  });
}
