// Takes the pictures that README.md and docs/scale/monitoring.md show, of a real run: the quick start with three workers, one of which is killed when
// half of the steps are done. Needs a Chromium on the PATH, and a machine with nothing else to do: the pictures show how fast it is.
// usage: npx nx run coordinator:pictures [option of coordinator:launch ...]
// A short try: npx nx run coordinator:pictures --epochs=4 --set=validation.everyEpochs=1 --set=model.width=0.125
import { execFileSync, spawn } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { chromium } from 'playwright-core';
import sharp from 'sharp';

const workspace = join(import.meta.dirname, '../../..');
const MOST_BYTES = 300_000;
const DESKTOP_WIDTH = 1440;
const PHONE_WIDTH = 390;
const REPORT_WIDTH = 1200;
/** Of the README's width; both pictures are to be equally high there. */
const SHARE = { desktop: 0.68, phone: 0.27 };

const browser = await chromium.launch({
  executablePath: execFileSync('sh', ['-c', 'command -v chromium || command -v google-chrome'], {
    encoding: 'utf8',
  }).trim(),
  // Root, as in containers, has no sandbox.
  args: process.getuid?.() === 0 ? ['--no-sandbox'] : [],
});
const run = startRun(process.argv.slice(2));
try {
  const origin = await run.origin;
  const desktop = await opened(origin, { width: DESKTOP_WIDTH, colorScheme: 'light' });
  const phone = await opened(origin, { width: PHONE_WIDTH, colorScheme: 'dark', scale: 2 });
  const tooShort = run.ended.then(() =>
    Promise.reject(new Error('the run ended before an evaluation with three workers')),
  );
  await Promise.race([loseOneInMidTraining(desktop), tooShort]);
  const height = await takeWhole(desktop, 'live-page-desktop.png');
  const phoneHeight = Math.round((PHONE_WIDTH * height * SHARE.desktop) / (DESKTOP_WIDTH * SHARE.phone));
  await takeWhole(phone, 'live-page-phone.png', phoneHeight);
  await run.ended;
  const report = await opened(pathToFileURL(join(workspace, 'runs/latest/report/index.html')).href, {
    width: REPORT_WIDTH,
  });
  await takeBetween(report, 'report-curves.png', null, 'Pair similarities during training');
  await takeBetween(report, 'report-embeddings.png', 'true accept rate', 'Best retrievals');
} finally {
  await browser.close();
  run.stop();
}

/** The quick start. What it prints is shown. */
function startRun(options) {
  const program = join(workspace, 'apps/coordinator/dist/main.js');
  const child = spawn(process.execPath, [program, 'launch', '--workers=3', ...options], {
    cwd: workspace,
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  const ended = new Promise((resolve, reject) => {
    child.on('error', reject);
    child.on('close', (code) => (code === 0 ? resolve() : reject(new Error(`the run ended with ${code}`))));
  });
  const origin = new Promise((resolve, reject) => {
    let text = '';
    child.stdout.on('data', (data) => {
      process.stdout.write(data);
      text += data;
      const [, found] = /dashboard is at (\S+)\//.exec(text) ?? [];
      if (found !== undefined) resolve(found);
    });
    ended.then(() => reject(new Error('the run ended without a live page')), reject);
  });
  origin.catch(() => undefined);
  return { origin, ended, stop: () => child.kill() };
}

async function opened(url, { width, colorScheme = 'light', scale = 1 }) {
  const context = await browser.newContext({
    viewport: { width, height: 900 },
    deviceScaleFactor: scale,
    colorScheme,
    reducedMotion: 'reduce',
    isMobile: width === PHONE_WIDTH,
  });
  const page = await context.newPage();
  // A run takes minutes; what goes wrong ends it.
  page.setDefaultTimeout(0);
  await page.goto(url);
  return page;
}

/** Kills the last worker; resolves at the first evaluation after it has been replaced. */
async function loseOneInMidTraining(page) {
  const numberIn = async (selector, pattern) => {
    const text = (await page.locator(selector).first().textContent()) ?? '';
    return (pattern.exec(text) ?? []).slice(1).map((number) => Number(number.replaceAll(/\D/g, '')));
  };
  const until = async (isSo) => {
    while (!(await isSo())) await page.waitForTimeout(100);
  };
  let killedAt = 0;
  await until(async () => {
    const [step = 0, total = Infinity] = await numberIn('.along', /step (.+?) of (.+?) ·/);
    killedAt = step;
    return step >= total / 2;
  });
  const [pid] = await numberIn('#workers tr:last-child [data-head=Process]', /^(\d+) on/);
  process.kill(pid, 'SIGKILL');
  await page.locator('#events', { hasText: 'The run has recovered' }).waitFor();
  await page.locator('#workers', { hasText: '3 training' }).waitFor();
  await until(async () => {
    const [step = 0] = await numberIn('#gallery', /After step (.+?),/);
    return step > killedAt;
  });
}

/** The page from its top, so far or as far as it tells of the run: its foot has paths of this machine. @returns the picture's height */
async function takeWhole(page, name, most = Infinity) {
  const { width } = page.viewportSize();
  // Drawn is what can be seen: all of it, once the window is as high as the page.
  const end = await page.evaluate('document.querySelector("main").getBoundingClientRect().bottom + scrollY');
  const height = Math.min(most, Math.ceil(end));
  await page.setViewportSize({ width, height });
  await page.waitForTimeout(1_000);
  await take(page, name, { x: 0, y: 0, width, height });
  return height;
}

/** From the card with one heading, or the top, to the end of that with another. */
async function takeBetween(page, name, first, last) {
  const card = async (heading) => await page.locator('.card', { hasText: heading }).first().boundingBox();
  const top = first === null ? 0 : (await card(first)).y - 8;
  const { y, height } = await card(last);
  await take(page, name, { x: 0, y: top, width: page.viewportSize().width, height: y + height + 8 - top });
}

/** With as many colours as there is room for. */
async function take(page, name, clip) {
  const picture = await page.screenshot({ clip, fullPage: true, animations: 'disabled' });
  for (const colours of [256, 128, 64, 32]) {
    const png = await sharp(picture).png({ palette: true, colours, effort: 10, compressionLevel: 9 }).toBuffer();
    if (png.length > MOST_BYTES) continue;
    writeFileSync(join(workspace, 'docs/images', name), png);
    console.log(`docs/images/${name}: ${Math.round(png.length / 1_000)} kB, ${colours} colours`);
    return;
  }
  throw new Error(`docs/images/${name} would have more than ${MOST_BYTES} bytes with 32 colours too`);
}
