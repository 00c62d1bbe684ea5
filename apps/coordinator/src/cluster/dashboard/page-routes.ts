import { existsSync, readFileSync } from 'node:fs';
import { gzipSync } from 'node:zlib';
import { pageFiles } from '@circlet/dashboard';
import type { PageHandler, PageRoutes } from '@circlet/security';
import { liveRoute } from './live-route.ts';
import type { LiveRun } from './live-run.ts';

/** Returns all routes of the dashboard: its static files, its event stream, its gallery and its buttons. */
export function livePageRoutes(live: () => Pick<LiveRun, 'feed' | 'plots'> | null, actions: PageRoutes): PageRoutes {
  // The static files hold no data of the run, so their routes are marked `open`: they need no access token.
  const files = Object.entries(FILES).map(([path, [name, type]]) => [path, { open: fileRoute(name, type) }] as const);
  return {
    ...Object.fromEntries(files),
    '/live': liveRoute(() => live()?.feed ?? null),
    '/gallery.jpg': galleryRoute(() => live()?.plots.retrievals?.sheet ?? null),
    ...actions,
  };
}

/** Serves the latest retrieval gallery. It is one image of queries and their neighbours. */
function galleryRoute(latestJpegBase64: () => string | null): PageHandler {
  return ({ method }, response) => {
    const latest = latestJpegBase64();
    if (latest === null) {
      response.writeHead(404, { 'content-type': 'text/plain' }).end('No evaluation has produced images yet.\n');
      return;
    }
    const jpeg = Buffer.from(latest, 'base64');
    response.writeHead(200, {
      'content-type': 'image/jpeg',
      'content-length': jpeg.length,
      'cache-control': 'no-store',
      'x-content-type-options': 'nosniff',
      'content-security-policy': "default-src 'none'",
    });
    response.end(method === 'HEAD' ? undefined : jpeg);
  };
}

/** The dashboard's static files and their content types, by URL path. */
const FILES: Readonly<Record<string, readonly [name: string, type: string]>> = {
  '/': ['index.html', 'text/html; charset=utf-8'],
  '/page.js': ['page.js', 'text/javascript; charset=utf-8'],
  '/page.css': ['page.css', 'text/css; charset=utf-8'],
  '/inter.woff2': ['inter.woff2', 'font/woff2'],
  '/icon.svg': ['icon.svg', 'image/svg+xml'],
};

/** Forbids external resources, inline code and framing, so that displayed data can never run as a script. */
const CONTENT_POLICY: string = [
  "default-src 'none'",
  "script-src 'self'",
  "style-src 'self'",
  "font-src 'self'",
  "img-src 'self' blob:",
  "connect-src 'self'",
  "base-uri 'none'",
  "form-action 'none'",
  "frame-ancestors 'none'",
].join('; ');

const HEADERS = {
  'content-security-policy': CONTENT_POLICY,
  'cross-origin-opener-policy': 'same-origin',
  'cross-origin-resource-policy': 'same-origin',
  'referrer-policy': 'no-referrer',
  'x-content-type-options': 'nosniff',
  'x-frame-options': 'DENY',
  'cache-control': 'no-store',
};

function fileRoute(name: string, type: string): PageHandler {
  let gzipped: Buffer | null = null;
  let plain: Buffer | null = null;
  return ({ method, headers }, response) => {
    const url = new URL(name, pageFiles);
    if (plain === null && !existsSync(url)) {
      response.writeHead(503, { ...HEADERS, 'content-type': 'text/plain' });
      response.end('The dashboard is not built. Build it with: npx nx run dashboard:build\n');
      return;
    }
    plain ??= readFileSync(url);
    // A WOFF2 font is already compressed.
    gzipped ??= name.endsWith('.woff2') ? plain : gzipSync(plain, { level: 9 });
    const isGzipped = gzipped !== plain && String(headers['accept-encoding'] ?? '').includes('gzip');
    const body = isGzipped ? gzipped : plain;
    response.writeHead(200, {
      ...HEADERS,
      'content-type': type,
      'content-length': body.length,
      vary: 'accept-encoding',
      ...(isGzipped ? { 'content-encoding': 'gzip' } : {}),
    });
    response.end(method === 'HEAD' ? undefined : body);
  };
}
