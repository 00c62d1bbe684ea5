// This is the page of `circlet api`, on which a user identifies and enrols photos. Labels are only ever set as text.
import { camera } from './camera.ts';
import { element } from './element.ts';

interface About {
  readonly model: { readonly name: string };
  readonly index: { readonly rows: number; readonly editable: boolean } | null;
}

/** An enrolled item has a number and a label. An image of an embeddings file or a folder has a name and a class. */
type Neighbour = { readonly similarity: number } & (
  { readonly id: number; readonly label: string } | { readonly id: string; readonly class: string }
);

interface Identification {
  readonly label: string | null;
  readonly similarity: number | null;
  readonly neighbours: readonly Neighbour[];
  readonly threshold: number;
  readonly falseIdentificationRate: number | null;
  readonly missRate: number | null;
  readonly warnings: readonly string[];
  /** A face model answers for each face, the main one first. */
  readonly faces?: readonly Face[];
}

interface Face extends Pick<Identification, 'label' | 'similarity'> {
  readonly box: readonly [left: number, top: number, right: number, bottom: number];
}

const NUM_NEIGHBOURS = 6;
const TOKEN_KEY = 'circlet-token';
const NOT_EDITABLE =
  'To identify and enrol, start the server with --index=NAME, where NAME is a new folder or an index.';

const preview = element('photo-preview', HTMLImageElement);
const labelInput = element('label', HTMLInputElement);
const say = (id: string, text: string): void => void (element(id, HTMLElement).textContent = text);
const show = (id: string, isShown: boolean): void => void (element(id, HTMLElement).hidden = !isShown);
const labelOf = (item: Neighbour): string => ('label' in item ? item.label : item.class || item.id);

let isEditable = false;
let photo: Blob | null = null;
/** Numbers the requests for an answer, so that an outdated one is dropped. */
let latest = 0;

async function call(path: string, init: RequestInit = {}): Promise<Response> {
  const token = sessionStorage.getItem(TOKEN_KEY);
  const headers = token === null ? {} : { authorization: `Bearer ${token}` };
  const response = await fetch(path, { ...init, headers }).catch(() => {
    throw new Error('The server does not answer. Check that it is still running.');
  });
  if (response.ok) return response;
  if (response.status === 401) {
    show('app', false);
    show('login', true);
    say('login-problem', token === null ? '' : 'The server has refused this token.');
    element('token', HTMLInputElement).focus();
    throw new Error('Enter the token to go on.');
  }
  const body = (await response.json().catch(() => null)) as { error?: { message: string } } | null;
  throw new Error(body?.error?.message ?? `The server answered with status ${response.status}.`);
}

/** Runs what the user has asked for, and shows why it failed. */
function attempt(action: () => Promise<void>, where = 'problem'): void {
  say('problem', '');
  action().catch((error: unknown) => say(where, (error as Error).message));
}

async function describeServer(): Promise<void> {
  const { model, index } = (await (await call('.')).json()) as About;
  isEditable = index?.editable === true;
  const items = `${index?.rows.toLocaleString('en') ?? 'no'} ${index?.rows === 1 ? 'item' : 'items'}`;
  say('status', `The model is ${model.name}, and the index has ${items}. ${isEditable ? '' : NOT_EDITABLE}`);
  show('login', false);
  show('app', true);
}

function usePhoto(given: Blob | undefined): void {
  if (given === undefined) return;
  photo = given;
  setSource(preview, given);
  preview.hidden = false;
  labelInput.value = '';
  for (const id of ['answer', 'warnings', 'done']) say(id, '');
  for (const id of ['enrol', 'nearest']) show(id, false);
  for (const id of ['faces', 'photo-faces']) document.getElementById(id)?.replaceChildren();
  say('reason', 'Looking …');
  attempt(async () => {
    const isShown = await identify().catch((error: unknown) => {
      if (photo !== given) return false;
      say('reason', '');
      throw error;
    });
    if (!isShown) return;
    show('enrol', isEditable);
    element('answer-card', HTMLElement).scrollIntoView({ block: 'nearest' });
  });
}

/** Shows the answer for the photo, and returns false if it shows no face, or another has been asked for meanwhile. */
async function identify(): Promise<boolean> {
  const request = ++latest;
  const response = await call(`${isEditable ? 'identify' : 'search'}?k=${NUM_NEIGHBOURS}`, {
    method: 'POST',
    body: photo,
  });
  const [result] = ((await response.json()) as { results: [Identification] }).results;
  if (request !== latest) return false;
  const { label, neighbours, threshold = Infinity, warnings = [], faces } = result;
  if (faces?.length === 0) {
    say('answer', 'No face');
    element('answer', HTMLElement).classList.remove('known');
    say('reason', 'No face was found. Give a photo in which one is visible.');
    return false;
  }
  if (faces !== undefined) showFaces(faces);
  say('answer', isEditable ? (label ?? 'Unknown') : '');
  element('answer', HTMLElement).classList.toggle('known', label !== null);
  say('reason', isEditable ? reasonFor(result) : 'These are the nearest images. This index cannot tell a stranger.');
  const line = (textContent: string): HTMLElement => Object.assign(document.createElement('li'), { textContent });
  element('warnings', HTMLElement).replaceChildren(...warnings.map(line));
  element('labels', HTMLElement).replaceChildren(
    ...[...new Set(neighbours.map(labelOf))].map((name) => new Option(name)),
  );
  element('neighbours', HTMLElement).replaceChildren(...neighbours.map((item) => tileOf(item, threshold)));
  show('nearest', neighbours.length > 0);
  return true;
}

/** Draws a numbered box around each face, and lists the answers if there are several. */
function showFaces(faces: readonly Face[]): void {
  const overlay = document.getElementById('photo-faces') as Element;
  const shape = (name: string, attributes: Readonly<Record<string, number>>, text = ''): Element => {
    const node = document.createElementNS(overlay.namespaceURI, name);
    for (const [key, value] of Object.entries(attributes)) node.setAttribute(key, String(value));
    node.textContent = text;
    return node;
  };
  const { naturalWidth, naturalHeight } = preview;
  const size = Math.max(naturalWidth, naturalHeight) / 20;
  overlay.setAttribute('viewBox', `0 0 ${naturalWidth} ${naturalHeight}`);
  overlay.replaceChildren(
    ...faces.flatMap(({ box: [x, y, right, bottom] }, at) => [
      shape('rect', { x, y, width: right - x, height: bottom - y }),
      shape('text', { x, y: Math.max(size, y - size / 4), 'font-size': size }, faces.length > 1 ? `${at + 1}` : ''),
    ]),
  );
  const item = ({ label, similarity }: Face, at: number): HTMLElement => {
    const score = similarity === null ? '' : ` (${similarity.toFixed(3)})`;
    const textContent = `${label ?? 'Unknown'}${score}${at === 0 ? ', the main face, which enrolling takes' : ''}`;
    return Object.assign(document.createElement('li'), { textContent });
  };
  element('faces', HTMLElement).replaceChildren(...(faces.length > 1 ? faces.map(item) : []));
}

function reasonFor({ label, similarity, threshold, falseIdentificationRate, missRate }: Identification): string {
  if (similarity === null) return 'The index is empty. Enrol this photo to begin.';
  if (label === null && similarity >= threshold) return 'The match is not reliable enough for a name.';
  const percent = (rate: number): string => `${Number((100 * rate).toPrecision(2))}%`;
  return [
    `The best similarity, ${similarity.toFixed(3)}, ${label === null ? 'is below' : 'reaches'} the threshold of ${threshold.toFixed(3)}.`,
    falseIdentificationRate === null ? '' : `About ${percent(falseIdentificationRate)} of strangers get a name.`,
    missRate === null ? '' : `About ${percent(missRate)} of photos of enrolled things are missed.`,
  ].join(' ');
}

function tileOf(item: Neighbour, threshold: number): HTMLElement {
  const tile = document.importNode(element('neighbour', HTMLTemplateElement).content, true)
    .firstElementChild as HTMLElement;
  const [picture, name, score, remove] = tile.children as unknown as [HTMLImageElement, Element, Element, HTMLElement];
  const isMatch = item.similarity >= threshold;
  tile.classList.toggle('match', isMatch);
  name.textContent = labelOf(item);
  score.textContent = `${item.similarity.toFixed(3)}${isMatch ? ', a match' : ''}`;
  picture.hidden = remove.hidden = !isEditable;
  if (!isEditable) return tile;
  // An `img` element cannot send the token. An item without an image keeps its blank square.
  call(`items/${item.id}/thumbnail`)
    .then(async (response) => setSource(picture, await response.blob()))
    .catch(() => undefined);
  remove.setAttribute('aria-label', `Remove item ${item.id}, ${labelOf(item)}`);
  remove.addEventListener('click', () => {
    if (!confirm(`Erase this photo of “${labelOf(item)}” from the index?`)) return;
    attempt(async () => {
      await call(`items/${item.id}`, { method: 'DELETE' });
      await showChange(`Removed a photo of “${labelOf(item)}”.`);
    });
  });
  return tile;
}

async function showChange(text: string): Promise<void> {
  say('done', text);
  // The control that had the focus is gone.
  element('done', HTMLElement).focus();
  await Promise.all([describeServer(), identify()]);
}

function setSource(image: HTMLImageElement, file: Blob): void {
  const url = URL.createObjectURL(file);
  image.onload = () => URL.revokeObjectURL(url);
  image.onerror = () => {
    URL.revokeObjectURL(url);
    // The server reads more formats than a browser does.
    image.hidden = true;
  };
  image.src = url;
}

async function jpegOf(frame: ImageBitmap): Promise<Blob> {
  const canvas = new OffscreenCanvas(frame.width, frame.height);
  canvas.getContext('2d')?.drawImage(frame, 0, 0);
  return canvas.convertToBlob({ type: 'image/jpeg', quality: 0.92 });
}

function onSubmit(id: string, action: () => Promise<void>, where?: string): void {
  element(id, HTMLFormElement).addEventListener('submit', (event) => {
    event.preventDefault();
    attempt(action, where);
  });
}

onSubmit(
  'login',
  async () => {
    sessionStorage.setItem(TOKEN_KEY, element('token', HTMLInputElement).value.trim());
    await describeServer();
    element('photo-file', HTMLElement).focus();
  },
  'status',
);
onSubmit('enrol', async () => {
  const label = labelInput.value.trim();
  // Hiding the form keeps a second click from enrolling the photo twice.
  show('enrol', false);
  const response = await call(`items?${new URLSearchParams({ label })}`, { method: 'POST', body: photo }).catch(
    (error: unknown) => {
      show('enrol', true);
      labelInput.focus();
      throw error;
    },
  );
  const { warnings } = (await response.json()) as { warnings: string[] };
  say('problem', warnings.map((text) => text.replace(/^Image 1: /, '')).join(' '));
  await showChange(`Enrolled as “${label}”.`);
});
const file = element('photo-file', HTMLInputElement);
file.addEventListener('change', () => {
  usePhoto(file.files?.[0]);
  file.value = '';
});
for (const type of ['dragover', 'dragleave', 'drop'] as const) {
  addEventListener(type, (event) => {
    event.preventDefault();
    document.body.classList.toggle('dragging', type === 'dragover');
    if (type === 'drop') usePhoto(event.dataTransfer?.files[0]);
  });
}
document.addEventListener('paste', (event) => usePhoto(event.clipboardData?.files[0]));
camera('photo', {
  facingMode: 'environment',
  taken: (frame) => attempt(async () => usePhoto(await jpegOf(frame))),
  failed: (reason) => say('problem', reason),
});

// No server receives a URL's fragment. The token leaves the address bar and the history, and stays with this tab.
const [, linkedToken] = /^#token=(.+)$/.exec(location.hash) ?? [];
if (linkedToken !== undefined) {
  sessionStorage.setItem(TOKEN_KEY, decodeURIComponent(linkedToken));
  history.replaceState(null, '', location.pathname);
}
attempt(describeServer, 'status');
