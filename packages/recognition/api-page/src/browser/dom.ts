// Builds and changes the page's elements. Labels are only ever set as text.
import { element } from './element.ts';

export type Child = Node | string;

export const byId = (id: string): HTMLElement => element(id, HTMLElement);
export const fill = (id: string, ...children: Child[]): void => byId(id).replaceChildren(...children);
export const show = (id: string, isShown: boolean): void => void (byId(id).hidden = !isShown);
export function tag<Name extends keyof HTMLElementTagNameMap>(
  name: Name,
  attributes: Readonly<Record<string, string>>,
  ...children: Child[]
): HTMLElementTagNameMap[Name] {
  const node = document.createElement(name);
  for (const [key, value] of Object.entries(attributes)) node.setAttribute(key, value);
  node.append(...children);
  return node;
}

/** Draws the view that the URL names again. */
export const reloadView = (): void => void dispatchEvent(new Event('hashchange'));

const NOTICE_MS = 5000;
let noticeTimer: ReturnType<typeof setTimeout> | undefined;

/** Says for a moment what has been done. */
export function announce(text: string): void {
  fill('done', text);
  clearTimeout(noticeTimer);
  noticeTimer = setTimeout(() => fill('done'), NOTICE_MS);
}

/** Runs what the user has asked for, and shows why it failed. */
export async function attempt(action: () => Promise<void> | void): Promise<void> {
  fill('problem');
  try {
    await action();
  } catch (error) {
    fill('done');
    fill('problem', (error as Error).message);
  }
}

/** Gives a form or a button its action. A second click does nothing while the first is at work. */
export function onUse<Control extends HTMLElement>(control: Control, action: () => Promise<void> | void): Control {
  let isBusy = false;
  control.addEventListener(control instanceof HTMLFormElement ? 'submit' : 'click', (event) => {
    event.preventDefault();
    if (isBusy) return;
    isBusy = true;
    void attempt(action).finally(() => (isBusy = false));
  });
  return control;
}

export function button(text: string, action: () => Promise<void> | void, style = ''): HTMLButtonElement {
  return onUse(tag('button', { type: 'button', class: style }, text), action);
}

/** Returns a form that asks for a label, and offers the known ones. */
export function labelForm(question: string, verb: string, action: (label: string) => Promise<void>): HTMLFormElement {
  const rules = { list: 'labels', required: '', pattern: '.*\\S.*', maxlength: '500', autocomplete: 'off' };
  const input = tag('input', { ...rules, placeholder: question, 'aria-label': question, dir: 'auto' });
  const form = tag('form', { class: 'sources' }, input, tag('button', { class: 'button' }, verb));
  return onUse(form, () => action(input.value.trim().normalize('NFC')));
}

/** Returns a list that grows by a page at a time. */
export function pagedList<Entry>(
  style: string,
  entries: readonly Entry[],
  pageSize: number,
  rowOf: (entry: Entry) => HTMLLIElement,
): HTMLElement {
  const list = tag('ul', { class: style });
  const more = button('', () => addPage()?.querySelector<HTMLElement>('a, input')?.focus(), 'more');
  let numShown = 0;
  function addPage(): HTMLElement | undefined {
    const rows = entries.slice(numShown, numShown + pageSize).map(rowOf);
    numShown += pageSize;
    list.append(...rows);
    more.hidden = numShown >= entries.length;
    more.textContent = `Show more (${(entries.length - numShown).toLocaleString('en')} left)`;
    return rows[0];
  }
  addPage();
  return tag('div', {}, list, more);
}
