import type { Picture } from '../chart/picture.ts';
import { inlineSvg } from '../chart/svg.ts';
import { markup, type Markup, trusted } from '../markup.ts';
import { STYLE } from './style.ts';

export interface PageFrame {
  readonly title: string;
  /** The style sheet with the dashboard's colors. */
  readonly styleSheet: string;
  /** The footer, which names the program and the time. */
  readonly made: string;
  readonly content: Markup;
}

/** This policy forbids all scripts and network requests. */
const CONTENT_POLICY =
  "default-src 'none'; style-src 'unsafe-inline'; img-src data:; base-uri 'none'; form-action 'none'";

/** Wraps content in a self-contained HTML page. */
export function pageOf({ title, styleSheet, made, content }: PageFrame): string {
  return markup`<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta http-equiv="Content-Security-Policy" content="${CONTENT_POLICY}">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="color-scheme" content="light dark">
<title>${title} · Circlet report</title>
<style>${trusted(styleSheet)}${trusted(STYLE)}</style>
</head>
<body>
${content}
<footer class="foot">${made}</footer>
</body>
</html>
`.markup;
}

export function figureOf(picture: Picture): Markup {
  return markup`<figure class="card"><h2>${picture.title}</h2>${inlineSvg(picture)}<figcaption>${picture.summary}</figcaption></figure>`;
}
