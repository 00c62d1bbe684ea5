// Calls the server that the page came from, with the token of this tab.
import { byId, fill, show } from './dom.ts';

export interface Item {
  readonly id: number;
  readonly label: string;
}

type Options = Readonly<Record<string, string | number>>;

export const ITEMS_PER_REQUEST = 1000;
export const TOKEN_KEY = 'circlet-token';

/** Whether the server lets this tab's token change the index. */
export const access = { canEdit: false };

/** Returns the controls, unless the token can only read. */
export const ifEditable = <Control>(...controls: Control[]): Control[] => (access.canEdit ? controls : []);

export async function send(
  method: string,
  path: string,
  options: Options = {},
  body: Blob | null = null,
): Promise<Response> {
  const token = sessionStorage.getItem(TOKEN_KEY);
  const headers = token === null ? {} : { authorization: `Bearer ${token}` };
  const query = new URLSearchParams(Object.entries(options).map(([key, value]) => [key, String(value)])).toString();
  const response = await fetch(query === '' ? path : `${path}?${query}`, { method, body, headers }).catch(() => {
    throw new Error('The server does not answer. Check that it is still running.');
  });
  if (response.ok) return response;
  if (response.status === 401) {
    show('app', false);
    show('login', true);
    const file = decodeURIComponent(response.headers.get('token-file') ?? '');
    fill('status', `Enter the token to go on.${file && ` It is in ${file} on the server.`}`);
    fill('login-problem', token === null ? '' : 'The server has refused this token.');
    byId('token').focus();
    // The form says all that there is to say.
    throw new Error('');
  }
  const answer = (await response.json().catch(() => null)) as { error?: { message: string } } | null;
  throw new Error(answer?.error?.message ?? `The server answered with status ${response.status}.`);
}

export async function call<Answer>(...request: Parameters<typeof send>): Promise<Answer> {
  return (await (await send(...request)).json()) as Answer;
}

export function listItems(options: Options): Promise<{ items: Item[]; next: number | null }> {
  return call('GET', 'items', options);
}

export async function itemById(id: number): Promise<Item | undefined> {
  return (await listItems({ after: id - 1, limit: 1 })).items.find((item) => item.id === id);
}

export async function idsOfLabel(label: string): Promise<number[]> {
  const ids: number[] = [];
  for (let after: number | null = 0; after !== null;) {
    const page = await listItems({ label, after, limit: ITEMS_PER_REQUEST });
    ids.push(...page.items.map(({ id }) => id));
    after = page.next;
  }
  return ids;
}

/** Sends the options as JSON, because many ids would not fit into a URL. */
export function post<Answer>(path: string, options: object): Promise<Answer> {
  return call('POST', path, {}, new Blob([JSON.stringify(options)], { type: 'application/json' }));
}
