// `circlet group` clusters images or faces by their embeddings. This file formats the groups as CSV and as HTML.
import { escapeHtml, formatCount } from '@circlet/common';
import { escapedLabel, ESCAPES_COLUMN } from '@circlet/data/internal';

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

/** The label of images that are in no group. They are left out when the CSV is read as a dataset. */
const UNGROUPED = 'unknown';
/** These limits on the thumbnails keep the page at about 10 MB, and bound the number of images to decode. */
const MAX_THUMBNAILS_PER_GROUP = 24;
const MAX_UNGROUPED_THUMBNAILS = 96;
const MAX_THUMBNAILS = 2400;

const STYLE = `:root { color-scheme: light dark; font: 16px/1.5 system-ui, sans-serif }
body { max-width: 72rem; margin: 0 auto; padding: 1rem }
h2 { font-size: 1.1rem; margin: 1.5rem 0 0.5rem }
small { font-weight: normal; opacity: 0.7; margin-left: 0.5rem }
div { display: grid; grid-template-columns: repeat(auto-fill, minmax(80px, 1fr)); gap: 4px }
img { width: 100%; aspect-ratio: 1; border-radius: 4px; overflow: hidden }`;

/** Returns the CSV text, with a row for each image or face. */
export function groupsTable(groups: readonly Group[], ungrouped: readonly GroupedImage[]): string {
  const all = [...groups, { label: UNGROUPED, images: ungrouped }];
  const hasFaces = all.some(({ images }) => images[0]?.box !== undefined);
  const hasEscapes = groups.some(({ label }) => escapedLabel(label) !== label);
  const quoted = (text: string): string => `"${text.replaceAll('"', '""')}"`;
  const rows = all.flatMap(({ label, images }) =>
    images.map(({ path, box = [], landmarks }) => [
      // A spreadsheet would take `=1.jpg` for a formula.
      quoted(/^[\p{L}\p{N}_.]/u.test(path) ? path : `./${path}`),
      /^[\w-]+$/.test(escapedLabel(label)) ? label : quoted(escapedLabel(label)),
      ...box.map(Math.round),
      ...(landmarks === undefined ? [] : [landmarks.map((value) => value.toFixed(2)).join(' ')]),
    ]),
  );
  const header = ['path', 'label', ...(hasFaces ? ['left', 'top', 'right', 'bottom', 'landmarks'] : [])];
  if (hasEscapes) header.push(ESCAPES_COLUMN);
  return [header, ...rows].map((cells) => `${header.map((_, at) => cells[at] ?? '').join(',')}\n`).join('');
}

/**
 * Returns a self-contained HTML page with an evenly spaced sample of each of the largest groups.
 *
 * @param preview - Returns a small JPEG, or null if the image can no longer be read.
 */
export async function groupsPage(
  groups: readonly Group[],
  ungrouped: readonly GroupedImage[],
  hasIndex: boolean,
  preview: (image: GroupedImage) => Promise<Buffer | null>,
): Promise<string> {
  async function section(title: string, images: readonly GroupedImage[], limit: number): Promise<string> {
    const count = Math.min(limit, images.length);
    const tags: string[] = [];
    for (let at = 0; at < count; at++) {
      const image = images[Math.floor((at * images.length) / count)] as GroupedImage;
      const [name, jpeg] = [escapeHtml(image.path), await preview(image)];
      tags.push(`<img alt="${name}" title="${name}" src="data:image/jpeg;base64,${jpeg?.toString('base64') ?? ''}">`);
    }
    const size = `${count < images.length ? `${count} of ` : ''}${formatCount(images.length)}`;
    return `<h2>${escapeHtml(title)} <small>${size}</small></h2>\n<div>${tags.join('')}</div>`;
  }
  const sections: string[] = [];
  let numThumbnails = 0;
  for (const { label, images } of groups) {
    if (numThumbnails >= MAX_THUMBNAILS) break;
    sections.push(await section(label, images, MAX_THUMBNAILS_PER_GROUP));
    numThumbnails += Math.min(MAX_THUMBNAILS_PER_GROUP, images.length);
  }
  const numHidden = groups.length - sections.length;
  if (numHidden > 0) sections.push(`<p>Smaller groups that are only in the table: ${formatCount(numHidden)}.</p>`);
  if (ungrouped.length > 0) sections.push(await section('In no group', ungrouped, MAX_UNGROUPED_THUMBNAILS));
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
