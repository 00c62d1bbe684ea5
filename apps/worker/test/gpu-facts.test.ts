import { fakeNvidiaSmi } from '@circlet/testing/fake-nvidia-smi';
import { expect, it, onTestFinished, vi } from 'vitest';
import { freeMibOf } from '../src/own-device.ts';

it("reads a GPU's free memory beside nvidia-smi's complaint about another", async () => {
  using smi = fakeNvidiaSmi('echo 512; echo "Unable to determine the device handle for GPU1" >&2');
  vi.stubEnv('PATH', smi.path);
  onTestFinished(() => void vi.unstubAllEnvs());
  expect(await freeMibOf('GPU-0')).toBe(512);
});
