import type { PageHandler, PageRoutes } from '@circlet/security';
import { liveRoute } from './live-route.ts';
import type { LiveRun } from './live-run.ts';
import { pageFileRoutes } from './page-files.ts';

/** Returns all routes of the dashboard: its static files, its event stream, its gallery and its buttons. */
export function livePageRoutes(live: () => Pick<LiveRun, 'feed' | 'pictures'> | null, actions: PageRoutes): PageRoutes {
  const files = Object.entries(pageFileRoutes()).map(([path, open]) => [path, { open }] as const);
  return {
    ...Object.fromEntries(files),
    '/live': liveRoute(() => live()?.feed ?? null),
    '/gallery.jpg': galleryRoute(() => live()?.pictures.retrievals?.sheet ?? null),
    ...actions,
  };
}

/** Serves the latest retrieval gallery. `sheet` returns it as a JPEG in base64. */
function galleryRoute(sheet: () => string | null): PageHandler {
  return ({ method }, response) => {
    const latest = sheet();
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
