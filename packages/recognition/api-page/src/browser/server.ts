// Calls the server that the page came from, with the token of this tab.
import { byId, fill, show } from './dom.ts';

export interface Item {
  readonly id: number;
  readonly label: string;
}

type Options = Readonly<Record<string, string | number>>;

export const TOKEN_KEY = 'circlet-token';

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
    fill('status', 'Enter the token to go on.');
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
