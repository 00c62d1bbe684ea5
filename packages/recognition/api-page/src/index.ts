import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { escapeHtml } from '@circlet/common/format';

const BUILT_PAGE_FOLDER = new URL('../dist/page/', import.meta.url);

/** The style sheet that this page shares with the page of an exported model. */
export const baseStyleFile: URL = new URL('page.css', BUILT_PAGE_FOLDER);

/**
 * Returns the page of `circlet api` as one HTML text, which may call only the server that it came from.
 * @param colours A style sheet that defines the page's colours.
 */
export function recognitionPage(colours: string): string {
  const read = (fileName: string): string => readFileSync(new URL(fileName, BUILT_PAGE_FOLDER), 'utf8');
  const program = read('recognise.js');
  const style = [colours, read('page.css'), read('recognise.css')].join('\n');
  const head = pageHead('Circlet: identify and enrol', style, program, ["connect-src 'self'"]);
  return `${head}${read('recognise.html')}<script>${program}</script>\n</body>\n</html>\n`;
}

/** Returns the start of a page. Its content security policy allows only this script and style, and `permissions`. */
export function pageHead(title: string, style: string, program: string, permissions: readonly string[] = []): string {
  const policy = [
    "default-src 'none'",
    `script-src ${hashOf(program)}`,
    `style-src ${hashOf(style)}`,
    'img-src blob: data:',
    "base-uri 'none'",
    "form-action 'none'",
    ...permissions,
  ].join('; ');
  return `<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta http-equiv="Content-Security-Policy" content="${policy}">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="color-scheme" content="light dark">
<meta name="referrer" content="no-referrer">
<title>${escapeHtml(title)}</title>
<link rel="icon" href="data:,">
<style>${style}</style>
</head>
<body>
`;
}

function hashOf(text: string): string {
  return `'sha256-${createHash('sha256').update(text).digest('base64')}'`;
}
