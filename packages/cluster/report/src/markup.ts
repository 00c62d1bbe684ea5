import { escapeHtml } from '@circlet/common/format';

/** A string of HTML or SVG that is safe to insert without escaping. */
export interface Markup {
  readonly markup: string;
}

type Part = Markup | string | number | null | readonly Part[];

/** A template tag for HTML and SVG, as in markup`<td>${name}</td>`. It escapes every value that is not `Markup`. */
export function markup(pieces: TemplateStringsArray, ...parts: readonly Part[]): Markup {
  return { markup: pieces.map((piece, index) => piece + (index < parts.length ? render(parts[index]) : '')).join('') };
}

/** Makes a list item of a sentence for the terminal, whose backticks enclose commands. */
export function listItem(sentence: string): Markup {
  return markup`<li>${sentence.split('`').map((text, at) => (at % 2 === 0 ? text : markup`<code>${text}</code>`))}</li>`;
}

/** Marks a string from this package, such as a style sheet, as safe. Never pass it untrusted text. */
export function trusted(markup: string): Markup {
  return { markup };
}

function render(part: Part | undefined): string {
  if (part === null || part === undefined) return '';
  if (typeof part === 'object') return 'markup' in part ? part.markup : part.map(render).join('');
  return escapeHtml(String(part).replaceAll(UNPRINTABLE, '\ufffd'));
}

/** XML forbids lone surrogates, and control characters other than tabs and line breaks. */
const UNPRINTABLE = /[\0-\x08\x0b\x0c\x0e-\x1f\x7f-\x9f\ufffe\uffff]|\p{Surrogate}/gu;
