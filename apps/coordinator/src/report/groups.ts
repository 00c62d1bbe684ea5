// The table and the page of `circlet group`.
import { createHash } from 'node:crypto';
import { escapeHtml, formatCount } from '@circlet/common';

/** An image or a face. Its path is relative to the folder that was grouped. */
export interface GroupedImage {
  readonly path: string;
  readonly box?: readonly number[];
  readonly landmarks?: readonly number[];
}

export interface Group {
  readonly label: string;
  readonly images: readonly GroupedImage[];
}

/** The readers of tables leave out the images of this label. */
const ALONE = 'unknown';
/** These limits keep the page at about 10 MB, and its making at that many decoded photos. */
const [MAX_GROUP_PICTURES, MAX_ALONE_PICTURES, MAX_PICTURES] = [24, 96, 2400];

const STYLE = `:root { color-scheme: light dark; font: 16px/1.5 system-ui, sans-serif }
body { max-width: 72rem; margin: 0 auto; padding: 1rem }
h2 { font-size: 1.1rem; margin: 1.5rem 0 0.5rem }
small { font-weight: normal; opacity: 0.7; margin-left: 0.5rem }
div { display: grid; grid-template-columns: repeat(auto-fill, minmax(80px, 1fr)); gap: 4px }
img { width: 100%; aspect-ratio: 1; border-radius: 4px; overflow: hidden }`;

/** Returns the CSV text, with a row for each image or face. */
export function groupsTable(groups: readonly Group[], alone: readonly GroupedImage[]): string {
  const all = [...groups, { label: ALONE, images: alone }];
  const hasFaces = all.some(({ images }) => images[0]?.box !== undefined);
  const quoted = (text: string): string => `"${text.replaceAll('"', '""')}"`;
  const rows = all.flatMap(({ label, images }) =>
    images.map(({ path, box = [], landmarks }) => [
      quoted(path),
      /^[\w-]+$/.test(label) ? label : quoted(label),
      ...box.map(Math.round),
      ...(landmarks === undefined ? [] : [landmarks.map((value) => value.toFixed(2)).join(' ')]),
    ]),
  );
  const header = ['path', 'label', ...(hasFaces ? ['left', 'top', 'right', 'bottom', 'landmarks'] : [])];
  return [header, ...rows].map((cells) => `${cells.join(',')}\n`).join('');
}

/** Returns the last line of the page, by which a later run sees whether the table has been edited. */
export function tableMark(csv: string): string {
  return `<!-- groups.csv ${createHash('sha256').update(csv).digest('hex')} -->\n`;
}

/**
 * Returns a page that needs no other file. It shows pictures from all over each of the largest groups.
 *
 * @param preview - Returns a small JPEG, or null if the image can no longer be read.
 */
export async function groupsPage(
  groups: readonly Group[],
  alone: readonly GroupedImage[],
  hasIndex: boolean,
  preview: (image: GroupedImage) => Promise<Buffer | null>,
): Promise<string> {
  let numPictures = 0;
  async function section(title: string, images: readonly GroupedImage[], limit: number): Promise<string> {
    const count = Math.min(limit, images.length);
    const tags: string[] = [];
    for (let at = 0; at < count; at++) {
      const image = images[Math.floor((at * images.length) / count)] as GroupedImage;
      const [name, jpeg] = [escapeHtml(image.path), await preview(image)];
      tags.push(`<img alt="${name}" title="${name}" src="data:image/jpeg;base64,${jpeg?.toString('base64') ?? ''}">`);
    }
    numPictures += count;
    const size = `${count < images.length ? `${count} of ` : ''}${formatCount(images.length)}`;
    return `<h2>${escapeHtml(title)} <small>${size}</small></h2>\n<div>${tags.join('')}</div>`;
  }
  const sections: string[] = [];
  for (const { label, images } of groups) {
    if (numPictures < MAX_PICTURES) sections.push(await section(label, images, MAX_GROUP_PICTURES));
  }
  const numHidden = groups.length - sections.length;
  if (numHidden > 0) sections.push(`<p>Smaller groups that are only in the table: ${formatCount(numHidden)}.</p>`);
  if (alone.length > 0) sections.push(await section('In no group', alone, MAX_ALONE_PICTURES));
  return `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>Groups</title>
<style>${STYLE}</style>
<h1>${formatCount(groups.length)} ${groups.length === 1 ? 'group' : 'groups'}</h1>
<p>To name, merge or correct groups, ${hasIndex ? 'serve their index with circlet api, and open its page' : 'change their labels in groups.csv'}.</p>
${sections.join('\n')}
</html>
`;
}
