import { existsSync, readFileSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { join } from 'node:path';
import { pageHead } from '@circlet/api-page';
import { escapeHtml } from '@circlet/common/format';
import type { io } from '@tensorflow/tfjs-core';
import { PageNotBuiltError, PageWriteError } from './errors.ts';

/** Weights are inlined in chunks, because browsers limit a string's length. A multiple of 3 needs no base64 padding. */
const WEIGHT_CHUNK_BYTES = 3 * 2 ** 20;

export interface PageOptions {
  /** The folder that `circlet export --format=tfjs` has written. */
  readonly folder: string;
  /** The model's name on the page. */
  readonly name: string;
  /** A style sheet that defines the page's colors. */
  readonly colours: string;
  /** The folder with the page's built script, style and HTML. The default is the output of `nx run embedder:build`. */
  readonly parts?: URL;
}

/** Checks that the page is built, so that an export fails before it writes anything. @throws PageNotBuiltError */
export function mustHavePage(assetFolder: URL = BUILT_PAGE_FOLDER): void {
  if (!existsSync(new URL('page.js', assetFolder))) throw new PageNotBuiltError(assetFolder);
}

/**
 * Writes a single HTML file that compares two images with a model. It contains the script, style and weights, and its
 * content security policy forbids all network requests.
 * @throws PageNotBuiltError, PageWriteError
 */
export async function writePage(
  path: string,
  { folder, name, colours, parts: assetFolder = BUILT_PAGE_FOLDER }: PageOptions,
): Promise<void> {
  mustHavePage(assetFolder);
  try {
    const read = (fileName: string): string => readFileSync(new URL(fileName, assetFolder), 'utf8');
    const [program, style] = [read('page.js'), `${colours}\n${read('page.css')}`];
    const side = (id: string, title: string): string =>
      read('side.html').replaceAll('{side}', id).replaceAll('{title}', title);
    // A replacer function keeps `$` in the inserted text from being read as a pattern.
    const body = read('body.html')
      .replace('{name}', () => escapeHtml(name))
      .replace('{sides}', () => side('first', 'First image') + side('second', 'Second image'));
    const model = JSON.parse(readFileSync(join(folder, 'model.json'), 'utf8')) as io.ModelJSON;
    const { modelTopology, signature, userDefinedMetadata, weightsManifest } = model;
    const weightSpecs = weightsManifest.flatMap(({ weights }) => weights);
    await using file = await open(path, 'w');
    await file.write(pageHead(`Compare two images: ${name}`, style, program));
    await file.write(body);
    const json = JSON.stringify({ modelTopology, signature, userDefinedMetadata, weightSpecs });
    await file.write(dataElement('id="model" type="application/json"', json));
    for (const shard of weightsManifest.flatMap(({ paths }) => paths)) {
      const bytes = readFileSync(join(folder, shard));
      for (let at = 0; at < bytes.length; at += WEIGHT_CHUNK_BYTES) {
        await file.write(
          dataElement('class="weights" type="text/plain"', bytes.toString('base64', at, at + WEIGHT_CHUNK_BYTES)),
        );
      }
    }
    await file.write(`<script>${program}</script>\n</body>\n</html>\n`);
  } catch (cause) {
    throw new PageWriteError(path, (cause as Error).message, { cause });
  }
}

const BUILT_PAGE_FOLDER = new URL('../dist/page/', import.meta.url);

/** Returns a script element that holds data. Escaping `<` keeps the text from closing the element. */
function dataElement(attributes: string, text: string): string {
  return `<script ${attributes}>${text.replaceAll('<', '\\u003c')}</script>\n`;
}
