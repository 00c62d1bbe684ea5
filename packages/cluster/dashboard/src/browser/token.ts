/** The run's token, kept for this tab only. It is typed in, or comes from `#token=…`, which no server receives. */
export interface PageToken {
  readonly value: string | null;
  set(value: string | null): void;
}

const KEY = 'circlet-token';

export function pageToken(url: Location, tabHistory: History, storage: Storage): PageToken {
  const [, fragment] = /^#token=(.+)$/.exec(url.hash) ?? [];
  if (fragment !== undefined) {
    storage.setItem(KEY, decodeURIComponent(fragment));
    // This removes the token from the address bar and the history.
    tabHistory.replaceState(null, '', url.pathname);
  }
  return {
    get value() {
      return storage.getItem(KEY);
    },
    set(value) {
      if (value === null) storage.removeItem(KEY);
      else storage.setItem(KEY, value);
    },
  };
}

export function authorised(value: string | null): Record<string, string> {
  // `fetch` would throw on a letter beyond Latin-1, whereas the server refuses the token, and the page asks again.
  return value === null ? {} : { authorization: `Bearer ${value.replaceAll(/[^ -\xff]/g, '?')}` };
}
