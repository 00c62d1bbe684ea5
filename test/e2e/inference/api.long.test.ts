import { spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { copyFileSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { createRequire } from 'node:module';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { findChromium } from '@circlet/testing/browser';
import { naming } from '@circlet/testing/matchers';
import { standInDetector, standInPhoto } from '@circlet/testing/stand-in-detector';
import { openIndex } from 'circlet';
import { type Browser, type BrowserContextOptions, chromium as launcher, type Page } from 'playwright-core';
import sharp from 'sharp';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { DEADLINE_MS, getText, until } from '../support/deadline.ts';
import { writeModel } from '../support/model.ts';
import { temporaryPlace } from '../support/place.ts';
import { circlet, type RunningProgram, start } from '../support/program.ts';
import { run } from '../support/runs.ts';

const TOKEN = 'a-token-for-this-test';
const READ_TOKEN = 'a-token-that-only-reads';
const place = temporaryPlace();
const at = (name: string): string => join(place.path, name);
const [A, B] = [at('images/class-01/0.pgm'), at('images/class-07/1.pgm')];
/** This server is another origin. As `localhost` it is named by `--allow-origin`, and as 127.0.0.1 it is not. */
const site = createServer((_request, response) => response.setHeader('content-type', 'text/html').end('<p>'));
const siteAt = (host: string): string => `http://${host}:${(site.address() as AddressInfo).port}`;
const servers: RunningProgram[] = [];
let [open, guarded] = ['', ''];

async function serve(...flags: string[]): Promise<string> {
  const server = circlet(['api', '--model=model', '--port=0', '--max-batch=1', '--threads=1', ...flags], {
    cwd: place.path,
  });
  servers.push(server);
  return (await server.printed(/http:\/\/127\.0\.0\.1:\d+(?=\n)/))[0];
}

async function call(method: string, path: string, body: Buffer | FormData | string | null = null, origin = open) {
  const response = await fetch(origin + path, { method, body, headers: { authorization: `Bearer ${TOKEN}` } });
  return { status: response.status, ...((await response.json()) as Record<string, unknown>) } as Record<
    string,
    unknown
  >;
}

beforeAll(async () => {
  await writeModel(at('model'), place.recipe({ steps: 1 }), 1);
  writeFileSync(at('token'), TOKEN, { mode: 0o600 });
  writeFileSync(at('read-token'), READ_TOKEN, { mode: 0o600 });
  await once(site.listen(0, '127.0.0.1'), 'listening');
  [open, guarded] = await Promise.all([
    serve('--index=open', `--allow-origin=${siteAt('localhost')}`),
    serve(
      '--index=guarded',
      '--token-file=token',
      '--read-token-file=read-token',
      `--allow-write-origin=${siteAt('localhost')}`,
    ),
  ]);
});
afterAll(async () => {
  for (const server of servers) await server[Symbol.asyncDispose]();
  site.close();
  place[Symbol.dispose]();
});

it('adds, lists, searches, identifies and removes', async () => {
  const [a, b] = [readFileSync(A), readFileSync(B)];
  expect(await call('POST', '/identify', a)).toMatchObject({ results: [{ label: null, similarity: null }] });
  const form = (...files: Buffer[]): FormData => {
    const data = new FormData();
    files.forEach((file) => data.append('images', new Blob([file]), 'photo'));
    data.append('label', 'Bär');
    data.append('metadata', '{"price": 3}');
    return data;
  };
  expect(await call('POST', '/items', form(a, a.subarray(0, 40)))).toMatchObject({ status: 422 });
  const twoLabels = form(a, b);
  twoLabels.append('label', 'other');
  expect(await call('POST', '/items', twoLabels)).toMatchObject({ status: 400 });
  expect(await call('POST', '/items', form(a))).toEqual({ status: 200, ids: [1], warnings: [], doubts: [] });
  expect(await call('POST', '/items', form(a))).toEqual({ status: 200, ids: [1], warnings: [], doubts: [] });
  const [vector] = (await call('POST', '/embed', b))['embeddings'] as number[][];
  expect(await call('POST', '/items', JSON.stringify({ vector, label: '7' }))).toEqual({
    status: 200,
    ids: [2],
    warnings: expect.any(Array) as unknown,
    doubts: expect.any(Array) as unknown,
  });

  const [first, second] = [
    { id: 1, label: 'Bär', metadata: { price: 3 } },
    { id: 2, label: '7', metadata: {} },
  ];
  expect(await call('GET', '/items?limit=1')).toEqual({ status: 200, items: [first], next: 1 });
  expect(await call('GET', '/items?limit=1&after=1')).toEqual({ status: 200, items: [second], next: null });
  expect(await call('GET', '/')).toMatchObject({ index: { rows: 2, editable: true } });
  for (const query of [b, JSON.stringify({ vector })]) {
    expect((await call('POST', '/search?threshold=1', query))['results']).toEqual([
      { neighbours: [{ ...second, similarity: 1 }] },
    ]);
  }
  expect(await call('POST', '/identify', a)).toMatchObject({
    results: [{ label: 'Bär', neighbours: [first, second] }],
  });
  const thumbnail = await (await fetch(`${open}/items/1/thumbnail`)).arrayBuffer();
  expect(await sharp(thumbnail).metadata()).toMatchObject({ format: 'jpeg', width: 192 });

  expect(await call('DELETE', '/items')).toMatchObject({ status: 400 });
  expect(await call('DELETE', '/items/1')).toEqual({ status: 200, removed: 1 });
  expect(await call('POST', '/identify?threshold=1', a)).toMatchObject({
    results: [{ label: null, neighbours: [second] }],
  });
  expect(await call('GET', '/items/1/thumbnail')).toMatchObject({ status: 404 });
  expect(await call('DELETE', '/items/1')).toMatchObject({ status: 404 });
  expect(await call('DELETE', '/items?label=7')).toEqual({ status: 200, removed: 1 });
});

it('enrols and identifies boxes, warns, corrects labels, and counts that in its metrics', async () => {
  const a = readFileSync(A);
  const [id] = (await call('POST', '/items?label=Blue+Mug&box=0,0,8,16', a))['ids'] as number[];
  expect(await call('POST', '/identify?k=1&threshold=0.9999&boxes=[[8,0,16,8],[0,0,8,16]]', a)).toMatchObject({
    results: [{ boxes: [{ label: null }, { label: 'Blue Mug', neighbours: [{ id, box: [0, 0, 8, 16] }] }] }],
  });
  expect(await call('POST', '/items?label=x&box=90,90,99,99', a)).toMatchObject({ status: 400 });
  expect((await call('POST', '/items?label=blue_mug', a))['warnings']).toContainEqual(naming('Blue Mug', 'spelling'));
  const names = JSON.stringify({ from: 'blue_mug', to: 'Blue Mug' });
  expect(await call('POST', '/labels/rename', names)).toMatchObject({ status: 400 });
  expect(await call('POST', '/labels/merge', names)).toEqual({ status: 200, moved: 1 });
  expect(await call('POST', '/labels/rename?from=Blue+Mug&to=7')).toEqual({ status: 200, moved: 2 });
  expect(await call('POST', `/items/${id}/move?label=cup`)).toEqual({ status: 200, moved: 1 });
  expect(await call('POST', '/items/999/move?label=cup')).toMatchObject({ status: 404 });
  const ids = JSON.stringify({ ids: [id, ...Array.from({ length: 999 }, (_, at) => 999 + at)] });
  expect(await call('POST', '/items/split', ids)).toEqual({ status: 200, label: 'group-1' });
  expect(await call('POST', '/items/move?label=cup', ids)).toEqual({ status: 200, moved: 1 });
  expect(await call('POST', '/items/remove?ids=998,999')).toEqual({ status: 200, removed: 0 });
  expect((await call('GET', '/labels'))['labels']).toEqual(['7', 'cup'].map((label) => ({ label, count: 1 })));
  await call('POST', '/items?label=cup', a);
  expect(await call('GET', '/suspects')).toMatchObject({
    suspects: expect.arrayContaining([expect.objectContaining({ kind: 'copy' })]) as unknown,
  });
  expect((await getText(`${open}/metrics`)).split('\n')).toEqual(
    expect.arrayContaining([
      'circlet_api_index_items 3',
      'circlet_api_enrolment_warnings_total{kind="other-spelling"} 1',
      expect.stringMatching(/^circlet_api_identifications_total\{result="unknown"\} [1-9]/),
    ]),
  );
  for (const label of ['7', 'cup']) await call('DELETE', `/items?label=${label}`);

  const headers = { authorization: `Bearer ${READ_TOKEN}` };
  const asReader = async (path: string): Promise<number> =>
    (await fetch(guarded + path, { method: 'POST', body: a, headers })).status;
  expect(await Promise.all(['/identify', '/items?label=x', '/labels/merge', '/items/remove'].map(asReader))).toEqual([
    200, 403, 403, 403,
  ]);
});

const chromium = findChromium();

describe.skipIf(chromium === null)('in a browser', () => {
  let browser: Browser;
  beforeAll(async () => {
    const args = [
      '--disable-gpu',
      '--disable-dev-shm-usage',
      '--use-fake-device-for-media-stream=device-count=2',
      '--use-fake-ui-for-media-stream',
    ];
    if (process.getuid?.() === 0) args.push('--no-sandbox');
    browser = await launcher.launch({ executablePath: chromium as string, args });
  });
  afterAll(() => browser.close());

  async function visit(url: string, options: BrowserContextOptions = {}): Promise<Page> {
    const page = await browser.newPage(options);
    page.setDefaultTimeout(DEADLINE_MS);
    await page.goto(url);
    return page;
  }
  async function expectAccessible(page: Page): Promise<void> {
    await page.evaluate(readFileSync(createRequire(import.meta.url).resolve('axe-core/axe.min.js'), 'utf8'));
    expect(await page.evaluate('axe.run().then(({ violations }) => violations.map(({ id }) => id))')).toEqual([]);
    expect(await page.evaluate<number>('document.documentElement.scrollWidth')).toBeLessThanOrEqual(
      page.viewportSize()?.width ?? NaN,
    );
  }
  const shown = (page: Page, selector: string, hasText: string): Promise<void> =>
    page.locator(selector, { hasText }).waitFor();
  const pictureShown = (page: Page): Promise<unknown> =>
    until(
      'a thumbnail',
      () => page.evaluate('document.querySelector("#neighbours img")?.naturalWidth'),
      (width) => width === 192,
    );

  it('asks for the token, enrols a dropped photo by keyboard, shows its label as text, and removes it', async () => {
    const page = await visit(guarded);
    const errors: Error[] = [];
    page.on('pageerror', (error) => errors.push(error));
    await page.locator('#token').fill('wrong');
    await page.keyboard.press('Enter');
    await shown(page, '#login-problem', 'refused');
    await page.locator('#token').fill(TOKEN);
    await page.keyboard.press('Enter');
    await shown(page, '#status', '0 items');
    await page.setInputFiles('#photo-file', at('token'));
    await shown(page, '#problem', 'Image 1');

    await page.evaluate(`{
      const dataTransfer = new DataTransfer();
      dataTransfer.items.add(new File([Uint8Array.from(${JSON.stringify([...readFileSync(A)])})], 'a.pgm'));
      document.getElementById('photo-drop').dispatchEvent(new DragEvent('drop', { dataTransfer, bubbles: true }));
    }`);
    await shown(page, '#answer', 'Unknown');
    const label = `<img src=x onerror=alert(1)>&k=${'long'.repeat(30)}`;
    await page.keyboard.press('Tab');
    await page.keyboard.press('Tab');
    await page.keyboard.insertText(label);
    await page.keyboard.press('Enter');
    await shown(page, '#answer', label);
    await pictureShown(page);
    expect([await page.locator('#neighbours strong').textContent(), await page.locator('[onerror]').count()]).toEqual([
      label,
      0,
    ]);
    await expectAccessible(page);

    page.once('dialog', (dialog) => void dialog.accept());
    await page.locator('#neighbours button').press('Enter');
    await shown(page, '#status', '0 items');
    expect(errors).toEqual([]);
    await page.close();
  });

  it('enrols from the second camera on a dark phone, with the token in the link', async () => {
    const phone = {
      viewport: { width: 360, height: 740 },
      isMobile: true,
      hasTouch: true,
      colorScheme: 'dark',
    } as const;
    const page = await visit(`${guarded}/#token=${TOKEN}`, phone);
    await page.locator('#photo-camera').tap();
    await page.locator('#photo-switch').waitFor();
    const device = (): Promise<string> =>
      page.evaluate('document.getElementById("photo-video").srcObject.getTracks()[0].label');
    const first = await device();
    await page.locator('#photo-switch').tap();
    await page.locator('#photo-take:focus').waitFor();
    expect(await device()).not.toBe(first);
    await page.locator('#photo-take').tap();
    await page.locator('#label').fill('x'.repeat(200));
    await page.locator('#enrol button').tap();
    await shown(page, '#answer', 'xxx');
    await page.locator('#neighbours').scrollIntoViewIfNeeded();
    await pictureShown(page);
    expect([page.url(), await page.evaluate('document.getElementById("photo-video").srcObject')]).toEqual([
      `${guarded}/`,
      null,
    ]);
    await expectAccessible(page);
    await page.close();
  });

  it('names, merges, splits and removes by keyboard, and shows only a page of 5,000 labels', async () => {
    const enrol = (label: string, name: string) =>
      call('POST', `/items?label=${label}`, readFileSync(at(`images/class-${name}.pgm`)));
    for (const name of ['01/0', '01/1', '02/0']) await enrol('group-1', name);
    await enrol('group-2', '01/2');
    await using index = await openIndex(at('open'));
    // POST /items would name the grouped picture instead of storing it again.
    const image = readFileSync(at('images/class-01/0.pgm'));
    const [embedding] = (await call('POST', '/embed', image))['embeddings'] as number[][];
    await index.addAll([{ image, vector: embedding, label: 'twin' }]);
    const counts = async (): Promise<string[]> =>
      (await index.labels()).map(({ label, count }) => `${label}: ${count}`);
    const page = await visit(`${open}/#groups`);
    page.on('dialog', (dialog) => void dialog.accept());
    const name = 'Zoë & <b>#1';
    await page.locator('.groups img').nth(3).waitFor();
    await expectAccessible(page);
    for (const key of ['Tab', 'Tab']) await page.keyboard.press(key);
    for (const verb of ['Renamed', 'Merged']) {
      await page.keyboard.type(`${name}\n`);
      await shown(page, '#done', verb);
    }
    expect(await counts()).toEqual([`${name}: 4`, 'twin: 1']);

    await page.getByRole('link', { name: 'Suspects' }).press('Enter');
    await page.locator('.suspects img').nth(1).waitFor();
    await expectAccessible(page);
    await page.getByRole('button', { name: 'Remove from “twin”' }).press('Enter');
    await shown(page, '#done', 'Removed');
    await page.getByRole('link', { name: 'Labels' }).press('Enter');
    await page.getByRole('link', { name: '4 pictures' }).press('Enter');
    await page.getByRole('checkbox').nth(2).press('Space');
    await expectAccessible(page);
    for (const key of ['Enter', 'Enter']) await page.keyboard.press(key);
    await shown(page, '#view', '3 pictures');
    expect(await counts()).toEqual([`${name}: 3`, 'group-3: 1']);

    const vector = new Float32Array(index.model.dimension).fill(1);
    await index.addAll(Array.from({ length: 5000 }, (_, number) => ({ vector, label: `Café ${number}` })));
    await page.getByRole('button', { name: 'Remove all' }).press('Enter');
    await shown(page, '.more', '4,916 left');
    await page.getByRole('searchbox').fill('cafe_4999');
    expect(await page.locator('#view li strong').allTextContents()).toEqual(['Café 4999']);
    await index.remove((await index.list()).map(({ id }) => id));
    await page.close();
  });

  it('does no more than a stale tab asked, undoes a merge, and names a lone picture', async () => {
    // Each of these two photos shows another thing, so both stay alone.
    mkdirSync(at('heap'));
    for (const name of ['02', '05']) copyFileSync(at(`images/class-${name}/0.pgm`), at(`heap/${name}.pgm`));
    await using index = await openIndex(at('guarded'));
    await index.remove((await index.list()).map(({ id }) => id));
    await run(place, ['group', 'heap', '--model=model', '--index=guarded', '--threads=1']);
    const vector = new Float32Array(index.model.dimension).fill(1);
    const image = readFileSync(A);
    await index.addAll(['Ann Lee', 'Ann Lee', 'Bea', 'Bea', 'Bea'].map((label) => ({ image, vector, label })));
    const counts = async (): Promise<string[]> =>
      (await index.labels()).map(({ label, count }) => `${label}: ${count}`);
    const questions: string[] = [];
    const page = await visit(`${guarded}/#token=${TOKEN}`);
    page.on('dialog', (dialog) => {
      questions.push(dialog.message());
      void dialog.accept();
    });
    const rename = async (name: string): Promise<void> => {
      await page.getByPlaceholder('New or existing name').fill(name);
      await page.keyboard.press('Enter');
    };

    await page.getByRole('link', { name: 'Suspects' }).click();
    const dismissals = page.getByRole('button', { name: 'Not a mistake' });
    await dismissals.first().waitFor();
    const numSuspects = await dismissals.count();
    await dismissals.first().click();
    await shown(page, '#done', 'Dismissed');
    expect(await index.suspects()).toHaveLength(numSuspects - 1);

    await page.goto(`${guarded}/#label=Bea`);
    await rename('Ann Lee');
    await shown(page, '#view', '5 pictures');
    await page.reload();
    await page.getByRole('button', { name: 'Undo the merge' }).click();
    await shown(page, '#view', '2 pictures');
    expect(await counts()).toEqual(['Ann Lee: 2', 'Bea: 3']);

    await index.merge('Bea', 'Ann Lee');
    await page.getByRole('button', { name: 'Remove all' }).click();
    await shown(page, '#view', '3 pictures');
    expect([questions.at(-1), await counts()]).toEqual([naming('Erase 2 pictures'), ['Ann Lee: 3']]);
    await index.add(vector, { label: 'Ann Lee' });
    await rename('Cy');
    await shown(page, '#problem', 'edited elsewhere');

    await page.getByRole('link', { name: 'Alone' }).click();
    await page.locator('#view .choice img').first().waitFor();
    await page.getByRole('checkbox').first().press('Space');
    await page.keyboard.press('Enter');
    await page.keyboard.type('ann lee\n');
    await shown(page, '#last-edit', 'another spelling');
    await expectAccessible(page);
    expect(await counts()).toEqual(['Ann Lee: 4', 'ann lee: 1']);
    await page.close();

    const reader = await visit(`${guarded}/#token=${READ_TOKEN}`);
    const controls = reader.locator('#app :is(button, input):not([id^=photo-], [type=search], .more):visible');
    await reader.locator('#read-only').waitFor();
    await reader.setInputFiles('#photo-file', A);
    await reader.locator('#neighbours li').first().waitFor();
    expect(await controls.count()).toBe(0);
    for (const view of ['label=Ann+Lee', 'groups', 'alone', 'suspects']) {
      await reader.goto(`${guarded}/#${view}`);
      await reader.locator('#view-content:not(:has-text("…"))').waitFor();
      expect(await controls.count()).toBe(0);
    }
    await reader.close();
  });

  it('counts and names the faces of a photo, enrols the one that is clicked, and shows what a warning means', async () => {
    writeFileSync(at('yunet.onnx'), standInDetector({ side: 640 }));
    await run(place, [
      'import',
      '--weights=model/model.safetensors',
      '--recipe=model/recipe.yaml',
      '--detector=yunet.onnx',
      '--out=faces',
    ]);
    const origin = await serve('--index=people', '--model=faces');
    const ppm = Buffer.from(
      standInPhoto([
        { person: 5, row: 3, column: 0 },
        { person: 0, row: 1, column: 3 },
      ]),
    );
    const [width = 0, height = 0] = ppm.toString('latin1', 3, 20).split(/\s/).map(Number);
    await sharp(ppm.subarray(-3 * width * height), { raw: { width, height, channels: 3 } }).toFile(at('two.png'));
    const page = await visit(origin);
    await shown(page, '#status', '0 items');
    await page.setInputFiles('#photo-file', at('two.png'));
    await shown(page, '#answer', '2 faces, 0 named');
    await page.locator('#photo-frame').click({ position: { x: 16, y: 112 } });
    await page.keyboard.type('Ann Lee\n');
    await shown(page, '#photo-faces .chosen', 'Ann Lee');
    await page.getByRole('radio', { checked: true }).press('ArrowLeft');
    await page.keyboard.press('Tab');
    await page.keyboard.type('ann_lee\n');
    await page.locator('#warnings li', { hasText: 'spelt' }).locator('img').nth(1).waitFor();
    expect(await page.locator('#photo-faces span').allTextContents()).toEqual(['ann_lee', 'Ann Lee']);
    expect((await call('GET', '/items', null, origin))['items']).toMatchObject([
      { label: 'Ann Lee', box: [0, 96, 32, 128] },
      { label: 'ann_lee', box: [96, 32, 128, 64] },
    ]);
    await expectAccessible(page);
    await page.close();
  });

  it('lets a named origin identify, and no other origin change the index unless it is named for that', async () => {
    const { ids } = await call('POST', '/items?label=kept', readFileSync(A));
    const image = `Uint8Array.from(${JSON.stringify([...readFileSync(B)])})`;
    const status = (page: Page, url: string, init: string): Promise<unknown> =>
      page.evaluate(`fetch('${url}', ${init}).then(({ status }) => status, () => 'blocked')`);
    const authorised = `{ method: 'POST', body: ${image}, headers: { authorization: 'Bearer ${TOKEN}' } }`;
    for (const [host, allowed] of [
      ['127.0.0.1', 'blocked'],
      ['localhost', 200],
    ] as const) {
      const page = await visit(siteAt(host));
      expect(await status(page, `${open}/identify`, authorised)).toBe(allowed);
      expect(await status(page, `${open}/items`, '{}')).toBe(allowed);
      expect(await status(page, `${guarded}/items?label=shop`, authorised)).toBe(allowed);
      await status(page, `${open}/items?label=bytes`, `{ method: 'POST', mode: 'no-cors', body: ${image} }`);
      await status(page, `${open}/items?label=cors`, authorised);
      await status(page, `${open}/items?label=kept`, `{ method: 'DELETE' }`);
      // A form needs no preflight, and a sandboxed frame has the origin "null".
      const form = `<form method=post enctype=multipart/form-data action=${open}/items><input name=label value=form><input name=vector value=[1,0,0,0,0,0,0,0]><button>Send</button></form>`;
      await page.setContent(`<iframe sandbox="allow-forms allow-scripts" srcdoc="${form}"></iframe>${form}`);
      // A form that submitted itself could do so before Playwright listens to its frame's requests.
      for (const frame of [page.frameLocator('iframe'), page]) {
        const [response] = await Promise.all([page.waitForResponse(`${open}/items`), frame.locator('button').click()]);
        expect(response.status()).toBe(403);
      }
      await page.close();
    }
    expect((await call('GET', '/items'))['items']).toEqual([{ id: (ids as number[])[0], label: 'kept', metadata: {} }]);
    expect((await call('GET', '/items?label=shop', null, guarded))['items']).toHaveLength(1);
  });
});

/** All checks run but one: random bytes fit the description, and are still no image. */
const SCHEMATHESIS_CONFIG = `seed = 1
suppress-health-check = ["all"]
headers = { Authorization = "Bearer ${TOKEN}" }
generation = { max-examples = 10, database = "none" }
phases.stateful.enabled = false
checks.positive_data_acceptance.enabled = false
checks.negative_data_rejection.expected-statuses = ["4xx"]`;

it.skipIf(spawnSync('schemathesis', ['--version']).status !== 0)('does what its OpenAPI description says', async () => {
  writeFileSync(at('schemathesis.toml'), SCHEMATHESIS_CONFIG);
  await using tool = start('schemathesis', ['run', `${guarded}/openapi.json`], { cwd: place.path });
  const { code, stdout } = await tool.ended;
  expect(code, stdout).toBe(0);
  // The description's examples are accepted, so the tool has checked successful answers too.
  const metrics = await getText(`${guarded}/metrics`, { authorization: `Bearer ${TOKEN}` });
  for (const route of ['/embed', '/compare', '/search', '/identify', '/items']) {
    expect(metrics).toContain(`route="${route}",status="200"`);
  }
});
