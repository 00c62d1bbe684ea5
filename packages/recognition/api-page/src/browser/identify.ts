// The view that names what a photo shows, and enrols it or one of its faces.
// To enrol is to add a labelled picture (an item) to the index. A stranger is someone or something not enrolled.
// `fill(id, ...children)` replaces an element's content, so `fill(id)` empties it.
import { counted } from '@circlet/common/format';
import { element } from './element.ts';
import { announce, button, byId, fill, show, tag } from './dom.ts';
import { removeItems } from './edits.ts';
import { isGroup, refreshLabels, suggest } from './labels.ts';
import { itemTile, picturesOf, setSource, tile, tileById } from './pictures.ts';
import { access, call, ifEditable, type Item, itemById } from './server.ts';

interface Answer {
  readonly label: string | null;
  readonly similarity: number | null;
  readonly neighbours: readonly (Item & { readonly similarity: number })[];
}

interface Face extends Answer {
  readonly box: readonly [left: number, top: number, right: number, bottom: number];
}

/** A warning, with the items, the other label or the face that it means. */
interface Doubt {
  readonly kind: keyof typeof DOUBTS;
  readonly message: string;
  readonly items: readonly number[];
  readonly label?: string;
  readonly box?: Face['box'];
}

interface Identification extends Answer {
  readonly threshold: number;
  readonly falseIdentificationRate: number | null;
  readonly missRate: number | null;
  readonly warnings: readonly string[];
  readonly doubts: readonly Doubt[];
  /** A face model answers for each face, the main one first. */
  readonly faces?: readonly Face[];
}

const NUM_NEIGHBOURS = 6;
const CROP_PIXELS = 128;
const DOUBTS = {
  'other-label': 'The new picture matches another label.',
  'other-spelling': 'Another label is spelt almost the same.',
  'other-faces': 'Of several faces, this one was enrolled.',
  'small-face': 'This face is too small to recognise.',
  'blurred-face': 'This face is blurred.',
  'same-thing': 'These enrolled pictures match, but their labels differ.',
  'look-alike': 'These two look alike, so fewer photos get a name.',
  copy: 'One picture has two labels.',
};

const preview = element('photo-preview', HTMLImageElement);
const labelInput = element('label', HTMLInputElement);

let photo: Blob | null = null;
let faces: readonly Face[] = [];
let chosenFace = 0;
let isIdentified = false;
/** Numbers the requests for an answer, so that an outdated one is dropped. */
let latestRequest = 0;

/** Shows a photo and its answer. An embeddings file or a folder, which has no labels, can only list the nearest images. */
export async function usePhoto(newPhoto: Blob, hasLabels: boolean): Promise<void> {
  [photo, chosenFace, isIdentified, labelInput.value] = [newPhoto, 0, false, ''];
  latestRequest++;
  for (const id of ['answer', 'warnings', 'faces', 'photo-faces']) fill(id);
  for (const id of ['enrol', 'nearest', 'details']) show(id, false);
  fill('reason', 'Looking …');
  // The server reads more formats than a browser does.
  const isVisible = await setSource(preview, newPhoto).then(
    () => true,
    () => false,
  );
  if (photo !== newPhoto) return; // The user has chosen another photo meanwhile.
  show('photo-frame', isVisible);
  await (hasLabels ? identify() : search()).catch((error: unknown) => {
    if (photo !== newPhoto) return;
    fill('reason');
    throw error;
  });
  byId('answer').scrollIntoView({ block: 'nearest' });
}

/** Answers again for a photo that has an answer, since its labels may have been changed in another view. */
export async function refreshAnswer(): Promise<void> {
  if (isIdentified) await identify();
}

export async function enrol(): Promise<void> {
  const [label, box] = [labelInput.value.trim(), faces[chosenFace]?.box.join()];
  const options = { label, ...(box && { box }) };
  const {
    ids: [id],
    doubts,
  } = await call<{ ids: [number]; doubts: Doubt[] }>('POST', 'items', options, photo);
  // The item is read back, because a picture that was enrolled before keeps its corrected label.
  const item = await itemById(id);
  labelInput.value = '';
  announce(`Enrolled as “${item?.label ?? label}”.`);
  // Only the enrolment's warnings that name another label (a match or a similar spelling) are carried over.
  await Promise.all([refreshLabels(), identify(doubts.filter((doubt) => doubt.label !== undefined))]);
}

/** Returns a route's result for the photo, unless another has been asked for meanwhile. */
async function postPhoto<Result>(path: string): Promise<Result | undefined> {
  const request = ++latestRequest;
  const { results } = await call<{ results: Result[] }>('POST', path, { k: NUM_NEIGHBOURS }, photo);
  return request === latestRequest ? results[0] : undefined;
}

/** Lists the nearest images as text, because an embeddings file or a folder serves no thumbnails. */
async function search(): Promise<void> {
  const result = await postPhoto<{ neighbours: { id: string; class: string; similarity: number }[] }>('search');
  if (result === undefined) return;
  fill('reason', 'These are the nearest images. This index cannot tell a stranger.');
  fill(
    'neighbours',
    ...result.neighbours.map((image) =>
      tag('li', { class: 'tile' }, tag('strong', {}, image.class || image.id), image.similarity.toFixed(3)),
    ),
  );
  show('nearest', true);
}

async function identify(enrolmentDoubts: readonly Doubt[] = []): Promise<void> {
  const result = await postPhoto<Identification>('identify');
  if (result === undefined) return;
  faces = result.faces ?? [];
  const numNamed = (result.faces ?? [result]).filter(({ label }) => label !== null && !isGroup(label)).length;
  byId('answer').classList.toggle('known', numNamed > 0);
  if (result.faces?.length === 0) {
    fill('answer', 'No face');
    fill('reason', 'No face was found. Give a photo in which one is visible.');
    return;
  }
  const numGrouped = faces.filter(({ label }) => label !== null && isGroup(label)).length;
  const inGroups = numGrouped === 0 ? '' : `, ${numGrouped} in a group`;
  fill(
    'answer',
    faces.length > 1 ? `${counted(faces.length, 'face')}, ${numNamed} named${inGroups}` : (result.label ?? 'Unknown'),
  );
  const choose = (at: number): void => {
    chosenFace = at;
    for (const [other, box] of [...byId('photo-faces').children].entries())
      box.classList.toggle('chosen', other === at);
    byId('faces')
      .querySelectorAll('input')
      .forEach((radio, other) => (radio.checked = other === at));
    showAnswer(faces[at] ?? result, result, enrolmentDoubts);
  };
  fill('photo-faces', ...faces.map((face, at) => faceOutline(face, () => choose(at))));
  fill('faces', ...(faces.length > 1 ? faces.map((face, at) => faceRadioButton(face, () => choose(at))) : []));
  choose(chosenFace);
  const faceName = faces.length === 1 ? 'this face' : 'the chosen face';
  fill('enrol-title', `Enrol ${faces.length === 0 ? 'this photo' : faceName} as`);
  show('enrol', access.canEdit);
  isIdentified = true;

  const { falseIdentificationRate, missRate, warnings, doubts } = result;
  const percent = (rate: number): string => `${Number((100 * rate).toPrecision(2))}%`;
  const details = [
    ...(falseIdentificationRate === null ? [] : [`About ${percent(falseIdentificationRate)} of strangers get a name.`]),
    ...(missRate === null ? [] : [`About ${percent(missRate)} of photos of enrolled things are missed.`]),
    ...warnings.filter((text) => !doubts.some(({ message, box }) => box !== undefined && message === text)),
  ];
  fill('rates', ...details.map((text) => tag('li', {}, text)));
  show('details', details.length > 0);
}

/** Shows what is known of the photo, or of its chosen face. */
function showAnswer(
  answer: Answer & Partial<Face>,
  { threshold, doubts }: Identification,
  enrolmentDoubts: readonly Doubt[],
): void {
  fill('reason', reasonFor(answer, threshold));
  // A warning about a face shows only for that face, and one about items only if enrolment has not given it already.
  // The items must concern this answer. The others are for the view of the suspects.
  const closest = answer.neighbours.filter(({ label }) => label === answer.neighbours[0]?.label);
  const shouldShow = ({ box, items }: Doubt): boolean =>
    box === undefined
      ? closest.some(({ id }) => items.includes(id)) &&
        !enrolmentDoubts.some((told) => told.items.some((id) => items.includes(id)))
      : box.join() === answer.box?.join();
  fill('warnings', ...[...enrolmentDoubts, ...doubts.filter(shouldShow)].map(warningOf));
  suggest(answer.neighbours);
  const tiles = answer.neighbours.map((item) => {
    const remove = button('Remove', async () => {
      if (!(await removeItems(item.label, [item.id]))) return;
      byId('answer').focus();
      await identify();
    });
    remove.setAttribute('aria-label', `Remove item ${item.id}, ${item.label}`);
    const isMatch = item.similarity >= threshold;
    return tag(
      'li',
      { class: isMatch ? 'match' : '' },
      itemTile(item, `${item.similarity.toFixed(3)}${isMatch ? ', a match' : ''}`),
      ...ifEditable(remove),
    );
  });
  fill('neighbours', ...tiles);
  show('nearest', tiles.length > 0);
}

function reasonFor({ label, similarity }: Answer, threshold: number): string {
  if (similarity === null) return 'The index has nothing to compare this photo with. Enrol it to begin.';
  if (label === null && similarity >= threshold) return 'The match is not reliable enough for a name.';
  return `The similarity to the best label's weighted mean, ${similarity.toFixed(3)}, ${label === null ? 'is below' : 'reaches'} the threshold of ${threshold.toFixed(3)}.`;
}

function warningOf({ kind, items, label, box }: Doubt): HTMLElement {
  const pictures = tag('div', { class: 'evidence' }, ...items.map(tileById));
  if (label !== undefined) pictures.append(tile(label, picturesOf(label, 1)));
  if (box !== undefined) pictures.append(faceThumbnail(box));
  return tag('li', {}, pictures, tag('p', {}, DOUBTS[kind]));
}

/** The outline is for mouse and touch. The keyboard and screen readers choose in the list of faces. */
function faceOutline({ label, box: [left, top, right, bottom] }: Face, choose: () => void): HTMLElement {
  const box = tag(
    'div',
    { class: label === null ? '' : 'known', title: label ?? 'Unknown' },
    tag('span', { dir: 'auto' }, label ?? '?'),
  );
  const { naturalWidth: width, naturalHeight: height } = preview;
  const insets = [top / height, 1 - right / width, 1 - bottom / height, left / width];
  box.style.inset = insets.map((share) => `${100 * Math.max(0, share)}%`).join(' ');
  box.onclick = () => {
    choose();
    labelInput.focus();
  };
  return box;
}

function faceRadioButton({ label, box }: Face, choose: () => void): HTMLElement {
  const radio = tag('input', { type: 'radio', name: 'face', class: 'unseen' });
  radio.onchange = choose;
  const name = label === null ? tag('span', { class: 'about' }, 'Unknown') : tag('strong', { dir: 'auto' }, label);
  return tag('label', { class: 'choice tile' }, radio, faceThumbnail(box), name);
}

function faceThumbnail([left, top, right, bottom]: Face['box']): HTMLElement {
  if (byId('photo-frame').hidden) return tag('span', { class: 'thumbnail missing' });
  const canvas = tag('canvas', { width: String(CROP_PIXELS), height: String(CROP_PIXELS) });
  const side = 1.1 * Math.max(right - left, bottom - top);
  canvas
    .getContext('2d')
    ?.drawImage(
      preview,
      (left + right - side) / 2,
      (top + bottom - side) / 2,
      side,
      side,
      0,
      0,
      CROP_PIXELS,
      CROP_PIXELS,
    );
  return tag('span', { class: 'thumbnail' }, canvas);
}
