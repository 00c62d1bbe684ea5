import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { locateRuntime } from '@circlet/tensorflow';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { temporaryPlace } from '../e2e/support/place.ts';
import { kill, start, untilAllGone, workspace } from '../e2e/support/program.ts';
import { ENDLESS } from '../e2e/support/recipe.ts';
import { expectSameBits, lastJson, launch, savedFrom, stop, trainsWith, workersOf } from '../e2e/support/runs.ts';
import { outputOf } from './support/tutorial.ts';

const preload = (name: string) => ({
  NODE_OPTIONS: `--import=${new URL(`support/${name}.mjs`, import.meta.url).href}`,
});

const APPLICATION = `import { loadModel, train } from '${workspace}/packages/circlet/dist/index.js';
const [recipe, runDir] = process.argv.slice(2);
await train({ recipe, runDir, workers: 2, threads: 1, skipEmbeddings: true });
const model = await loadModel(runDir, { threads: 1, maxBatch: 1 });
const [embedding] = await model.embed(['images/class-00/0.pgm']);
console.log(JSON.stringify([...embedding]));`;

describe.runIf(process.platform === 'linux')('the paths of other systems, forced on Linux', () => {
  const place = temporaryPlace();
  beforeAll(() => writeFileSync(join(place.path, 'application.mjs'), APPLICATION));
  afterAll(() => place[Symbol.dispose]());

  it("trains and embeds with the same bits under Electron's limits", async () => {
    const recipe = place.recipe({ steps: 3 });
    const embedding = async (run: string, env = {}): Promise<number[]> =>
      lastJson(await outputOf(start(process.execPath, ['application.mjs', recipe, run], { cwd: place.path, env })));
    expect(await embedding('electron', preload('as-electron'))).toEqual(await embedding('node'));
    expectSameBits(place, 'electron', 'node');
  });

  it('trains as on macOS, replaces a killed worker, and stops in order', async () => {
    const env = { ...preload('as-macos'), CIRCLET_TENSORFLOW_DIR: locateRuntime().directory };
    await using run = launch(place, [`--recipe=${place.recipe({ steps: ENDLESS })}`, '--workers=2'], env);
    await run.logged(savedFrom(5));
    const pid = workersOf(run)[1]?.pid as number;
    expect(readFileSync(`/proc/${pid}/maps`, 'utf8')).not.toContain('memfd:circlet');
    expect(readFileSync('/proc/net/unix', 'utf8')).not.toContain(`@circlet-${pid}-`);
    kill(pid);
    await trainsWith(run, 2);
    expect(await stop(run)).toBeGreaterThan(5);
    await untilAllGone(run);
  });
});
