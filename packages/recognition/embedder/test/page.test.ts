import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { naming } from '@circlet/testing/matchers';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { writePage } from '../src/write-page.ts';
import { writeTinyModel } from './support/exported-model.ts';

const root = mkdtempSync(join(tmpdir(), 'circlet-page-'));
const at = (name: string): string => join(root, name);

beforeAll(async () => {
  writeTinyModel(at('model'), { inputShape: [16, 12, 3] });
  const colours = readFileSync(join(import.meta.dirname, '../../../cluster/dashboard/static/colours.css'), 'utf8');
  await writePage(at('index.html'), { folder: at('model'), name: '<b>tiny</b> & more', colours });
});

afterAll(() => rmSync(root, { recursive: true }));

describe('the file of the page', () => {
  const text = (): string => readFileSync(at('index.html'), 'utf8');

  it('has a content security policy that allows only its own script and style', () => {
    const policy = /Content-Security-Policy" content="([^"]*)"/.exec(text())?.[1] ?? '';
    expect(policy).toMatch(/^default-src 'none'; script-src 'sha256-[\w+/]+=*'; style-src 'sha256-[\w+/]+=*'; /);
    expect(policy).not.toMatch(/unsafe|\*|https?:|connect-src/);
    expect(text()).not.toMatch(/<(?:script|link|img)[^>]*(?:src|href)="(?!data:)/);
  });

  it('is not written if its parts have not been built', async () => {
    const nowhere = { folder: at('model'), name: 'tiny', colours: '', parts: pathToFileURL(`${at('none')}/`) };
    await expect(writePage(at('other.html'), nowhere)).rejects.toMatchObject({
      code: 'CIRCLET_EMBEDDER_PAGE',
      message: naming('npx nx run embedder:build'),
    });
    expect(existsSync(at('other.html'))).toBe(false);
    const gone = { folder: at('none'), name: 'tiny', colours: '' };
    await expect(writePage(at('other.html'), gone)).rejects.toMatchObject({
      code: 'CIRCLET_EMBEDDER_PAGE_WRITE',
      message: naming('other.html', 'ENOENT'),
    });
  });

  it("escapes the model's name", () => {
    expect(text()).toContain('<strong>&lt;b&gt;tiny&lt;/b&gt; &amp; more</strong>');
  });
});
