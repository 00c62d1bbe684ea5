import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { applyOverrides } from '@circlet/recipe';
import { expect, it, onTestFinished } from 'vitest';
import { compare, convergenceRecipe, formatComparison } from '../src/convergence/compare.ts';
import { convergencePicture } from '../src/convergence/picture.ts';

it.runIf(process.platform === 'linux')(
  'trains a few steps with DDP and with Circlet, and draws them',
  async ({ skip }) => {
    const peerPython = process.env['CIRCLET_PYTHON'] ?? 'python3';
    skip(spawnSync(peerPython, ['-c', 'import torch']).status !== 0, `${peerPython} lacks torch`);
    const out = mkdtempSync(join(tmpdir(), 'circlet-convergence-'));
    onTestFinished(() => rmSync(out, { recursive: true }));
    const small = {
      'model.depth': 10,
      'model.width': 0.125,
      'validation.everySteps': 4,
      'validation.maxImages.test': 400,
    };
    const options = {
      recipe: applyOverrides(convergenceRecipe(), { ...small, maxSteps: 8 }),
      peerPython,
      seeds: 1,
      awaySeconds: 1,
      out,
    };

    const comparison = await compare(options);

    const { ddp, elastic } = comparison;
    const undisturbed = comparison.circlet[0]!;
    const mean = (losses: number[]): number => losses.reduce((sum, loss) => sum + loss) / losses.length;
    for (const { losses, recalls } of [...ddp, undisturbed, elastic]) {
      expect(losses).toHaveLength(8);
      expect(recalls.map(({ step }) => step)).toEqual([4, 8]);
      // DDP draws its own weights and batches, so it agrees only roughly.
      expect(Math.abs(mean(losses) / mean(undisturbed.losses) - 1)).toBeLessThan(0.15);
      expect(Math.abs(recalls[1]!.recallAt1 - undisturbed.recalls[1]!.recallAt1)).toBeLessThan(0.2);
    }
    // Training amplifies the rounding differences between the survivor and several workers, so only the first steps are compared.
    elastic.losses.slice(0, 5).forEach((loss, step) => expect(loss / undisturbed.losses[step]!).toBeCloseTo(1, 2));
    expect(formatComparison(comparison) + convergencePicture(comparison, 'A few steps')).not.toContain('NaN');
    // A second call reads the finished runs, so it needs no Python.
    expect(await compare({ ...options, peerPython: 'absent' })).toEqual(comparison);
  },
);
