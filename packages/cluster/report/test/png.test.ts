import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { pngOf } from '../src/png.ts';

// Fontconfig reads its settings once in a process, so this test has a file of its own.
it('draws letters on a machine that has no fonts, such as a container', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'circlet-fonts-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  writeFileSync(join(folder, 'fonts.conf'), `<fontconfig><cachedir>${folder}</cachedir></fontconfig>`);
  vi.stubEnv('FONTCONFIG_FILE', join(folder, 'fonts.conf'));

  // Without a font, every character is the same empty box.
  const texts = [...'a7γ∂−✓✗'].map((letter) => `<text y="16">${letter}</text>`);
  texts.push('<text y="16" font-weight="600">a</text>');
  const pngs = await Promise.all(
    texts.map((text) =>
      pngOf(`<svg xmlns="http://www.w3.org/2000/svg" width="20" height="20" font-family="Inter">${text}</svg>`),
    ),
  );
  expect(new Set(pngs.map((png) => png.toString('base64'))).size).toBe(texts.length);
});
