import { fakeNvidiaSmi } from '@circlet/testing/fake-nvidia-smi';
import { expect, it, onTestFinished, vi } from 'vitest';
import { freeMibOf, takeDevice } from '../src/own-device.ts';

it("reads a GPU's free memory beside nvidia-smi's complaint about another", async () => {
  using smi = fakeNvidiaSmi('echo 512; echo "Unable to determine the device handle for GPU1" >&2');
  vi.stubEnv('PATH', smi.path);
  onTestFinished(() => void vi.unstubAllEnvs());
  expect(await freeMibOf('GPU-0')).toBe(512);
});

it("lets no dead GPU lower the run's precision", async () => {
  using smi = fakeNvidiaSmi(
    'echo "NVIDIA-SMI has failed because it could not communicate with the NVIDIA driver"; exit 9',
  );
  vi.stubEnv('PATH', smi.path);
  onTestFinished(() => void vi.unstubAllEnvs());
  const device = await takeDevice('gpu', {}, ['0', '1']);
  expect(device).toMatchObject({ hardware: { device: 'gpu', nativeBf16: true }, fault: expect.any(Error) as Error });
});
