// This is the page of `circlet api`. It connects to the server, takes photos, and shows the view that the URL names.
// `attempt` runs an action and shows its error on the page. `onUse` does so on a form's submit or a button's click.
import { counted } from '@circlet/common/format';
import { camera } from './camera.ts';
import { element } from './element.ts';
import { aloneView, groupsView, labelsView, labelView, note, suspectsView } from './collection.ts';
import { attempt, byId, type Child, fill, onUse, show } from './dom.ts';
import { showLastEdit } from './edits.ts';
import { enrol, refreshAnswer, usePhoto } from './identify.ts';
import { isGroup, namedLabels, refreshLabels, suggest } from './labels.ts';
import { access, call, TOKEN_KEY } from './server.ts';

interface View {
  readonly tab: string;
  readonly title: string;
  readonly loadingText?: string;
  content(): Child[] | Promise<Child[]>;
}

const NOT_EDITABLE =
  'To identify and enrol, start the server with --index=NAME, where NAME is a new folder or an index.';
const VIEWS: readonly View[] = [
  { tab: '#labels', title: 'Labels', content: labelsView },
  { tab: '#groups', title: 'Groups without a name', content: groupsView },
  { tab: '#alone', title: 'Pictures in no group', content: () => aloneView(showView) },
  {
    tab: '#suspects',
    title: 'Likely mistakes',
    loadingText: 'Checking the pictures. A large index takes minutes …',
    content: suspectsView,
  },
];

/** Whether the server has an index, and not an embeddings file or a folder of images. */
let hasLabels = false;
/** Numbers the changes of view, so that a slow one does not replace a later one. */
let latestRequest = 0;

/** Returns the view of the collection that the URL names. Without one, the page identifies photos. */
function currentView(): View | undefined {
  const label = new URLSearchParams(location.hash.slice(1)).get('label');
  if (label === null) return VIEWS.find(({ tab }) => tab === location.hash);
  return { tab: isGroup(label) ? '#groups' : '#labels', title: label, content: () => labelView(label, showView) };
}

async function showView(): Promise<void> {
  if (!hasLabels) return;
  const [view, request] = [currentView(), ++latestRequest];
  for (const link of byId('tabs').querySelectorAll('a')) {
    link.setAttribute('aria-current', String(link.hash === (view?.tab ?? '#identify')));
  }
  show('photo-view', view === undefined);
  show('view', view !== undefined);
  fill('view-title', view?.title ?? '');
  fill('view-content', note(view?.loadingText ?? 'Loading …'));
  byId('view-title').focus();
  let content: Child[] = [];
  try {
    await refreshLabels();
    if (view === undefined) await refreshAnswer();
    else content = await view.content();
  } finally {
    if (request === latestRequest) fill('view-content', ...content);
  }
}

async function connect(): Promise<void> {
  const { index } = await call<{ index: { rows: number; editable: boolean; readOnlyToken?: true } | null }>('GET', '.');
  access.canEdit = index?.editable === true;
  hasLabels = access.canEdit || index?.readOnlyToken === true;
  show('read-only', index?.readOnlyToken === true);
  showLastEdit();
  if (!hasLabels) fill('status', `The index has ${counted(index?.rows ?? 0, 'item')}. ${NOT_EDITABLE}`);
  show('login', false);
  show('tabs', hasLabels);
  show('app', true);
  await showView();
}

function submitPhoto(photo: Blob | undefined): void {
  if (photo === undefined) return;
  if (currentView() !== undefined) location.hash = '#identify';
  void attempt(() => usePhoto(photo, hasLabels));
}

function jpegOf(frame: ImageBitmap): Promise<Blob> {
  const canvas = new OffscreenCanvas(frame.width, frame.height);
  canvas.getContext('2d')?.drawImage(frame, 0, 0);
  return canvas.convertToBlob({ type: 'image/jpeg', quality: 0.92 });
}

const file = element('photo-file', HTMLInputElement);
onUse(byId('login'), async () => {
  sessionStorage.setItem(TOKEN_KEY, element('token', HTMLInputElement).value.trim());
  await connect();
  file.focus();
});
onUse(byId('enrol'), enrol);
file.addEventListener('change', () => {
  submitPhoto(file.files?.[0]);
  file.value = ''; // Choosing the same file again then fires another change.
});
for (const type of ['dragover', 'dragleave', 'drop'] as const) {
  addEventListener(type, (event) => {
    event.preventDefault();
    document.body.classList.toggle('dragging', type === 'dragover');
    if (type === 'drop') submitPhoto(event.dataTransfer?.files[0]);
  });
}
document.addEventListener('paste', (event) => submitPhoto(event.clipboardData?.files[0]));
document.addEventListener('input', ({ target }) => {
  if (target instanceof HTMLInputElement && target.list !== null) suggest(namedLabels(target.value));
});
addEventListener('hashchange', () => {
  // A change of view closes the camera.
  if (!byId('photo-live').hidden) byId('photo-close').click();
  void attempt(showView);
});
camera('photo', {
  facingMode: 'environment',
  taken: (frame) => void attempt(async () => submitPhoto(await jpegOf(frame))),
  failed: (reason) => fill('problem', reason),
});

// No server receives a URL's fragment. The token leaves the address bar and the history, and stays with this tab.
const [, linkedToken] = /^#token=(.+)$/.exec(location.hash) ?? [];
if (linkedToken !== undefined) {
  sessionStorage.setItem(TOKEN_KEY, decodeURIComponent(linkedToken));
  history.replaceState(null, '', location.pathname);
}
void attempt(connect);
