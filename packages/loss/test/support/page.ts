import { once } from 'node:events';
import { readFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { chromium } from 'playwright-core';

/** tfjs seeds its initializers, dropout and shuffling from `Math.random`, which this line replaces. */
export const SEEDED_RANDOM =
  '{ let state = 1; Math.random = () => (state = (state * 48271) % 2147483647) / 2147483647; }';

export interface ServedPage extends AsyncDisposable {
  /** The losses' warnings. */
  readonly warnings: string[];
  /** Opens a file, and returns what it writes into its `<output>`. It rejects if the page throws. */
  outputOf(file: string): Promise<string>;
}

/** Serves a folder as static files, and opens Chromium with WebGL in software. */
export async function pageIn(executablePath: string, folder: string): Promise<ServedPage> {
  const server = createServer(({ url = '' }, response) => {
    readFile(join(folder, url)).then(
      (body) =>
        response.writeHead(200, { 'content-type': url.endsWith('.js') ? 'text/javascript' : 'text/html' }).end(body),
      () => response.writeHead(404).end(),
    );
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const args = ['--use-angle=swiftshader', '--enable-unsafe-swiftshader', '--disable-dev-shm-usage'];
  const browser = await chromium.launch({ executablePath, args });
  const page = await browser.newPage();
  await page.addInitScript(SEEDED_RANDOM);
  const warnings: string[] = [];
  page.on('console', (message) => {
    if (message.text().includes('reported only once')) warnings.push(message.text());
  });
  const thrown = new Promise<never>((_resolve, reject) => page.on('pageerror', reject));
  return {
    warnings,
    async outputOf(file) {
      const read = async (): Promise<string> => {
        await page.goto(`http://127.0.0.1:${(server.address() as AddressInfo).port}/${file}`, { timeout: 0 });
        return (await page.locator('output', { hasNotText: /^training$/ }).textContent({ timeout: 0 })) ?? '';
      };
      return Promise.race([read(), thrown]);
    },
    async [Symbol.asyncDispose]() {
      await browser.close();
      server.close();
    },
  };
}
