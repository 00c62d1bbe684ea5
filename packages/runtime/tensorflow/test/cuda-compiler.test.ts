import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterAll, expect, it } from 'vitest';
import { mayWorkWithoutXla, namesXlaOp, preferBundledCompiler } from '../src/cuda-compiler.ts';
import { OperationError } from '../src/errors.ts';

const installation = mkdtempSync(join(tmpdir(), 'circlet cuda-'));
const nvcc = join(installation, 'nvidia/cuda_nvcc');
for (const file of ['bin/ptxas', 'nvvm/libdevice/libdevice.10.bc']) {
  mkdirSync(dirname(join(nvcc, file)), { recursive: true });
  writeFileSync(join(nvcc, file), '');
}
afterAll(() => rmSync(installation, { recursive: true }));

it.each([
  ['tensorflow', undefined, `--xla_gpu_cuda_data_dir="${nvcc}"`],
  ['tensorflow', '--xla_dump_to=x', `--xla_dump_to=x --xla_gpu_cuda_data_dir="${nvcc}"`],
  ['tensorflow', '--xla_gpu_cuda_data_dir=/mine', '--xla_gpu_cuda_data_dir=/mine'],
  ['tensorflow', '/flags.txt', '/flags.txt'],
  ['other/tensorflow', undefined, undefined],
])('chooses the compiler for the libraries in %s with XLA_FLAGS %s', (directory, given, expected) => {
  const env = { XLA_FLAGS: given };
  preferBundledCompiler(join(installation, directory), env);
  expect(env.XLA_FLAGS).toBe(expected);
});

// TensorFlow 2.21 reports these on the null GPU with a failing ptxas, and without libdevice.
it.each([
  ['ptxas exited with non-zero error code 256\n\t [[{{node cluster_0_1/xla_compile}}]]', true, true],
  ['ptxas exited with non-zero error code 256\n\t [[{{node PartitionedCall_7}}]]', true, true],
  ['libdevice not found at ./libdevice.10.bc\n\t [[{{node cluster_0_1/xla_compile}}]]', false, true],
  ['JIT compilation failed.\n\t [[{{node Sqrt_2}}]]', false, true],
  ['Incompatible shapes', false, false],
])('offers only a remedy that works for %j', (reported, offersNoXla, offersToolkit) => {
  const { message } = new OperationError('apply', 13, reported);
  expect(message).toContain(reported);
  expect([message.includes('xla=false'), message.includes('XLA_FLAGS')]).toEqual([offersNoXla, offersToolkit]);
});

it.each([
  ['Failed to determine best cudnn convolution algorithm\n\t [[{{node PartitionedCall_12}}]]', true],
  ['CUDA_ERROR_INVALID_PTX\n\t [[{{node cluster_3_1/xla_run}}]]', true],
  ['CUDA_ERROR_ECC_UNCORRECTABLE\n\t [[{{node cluster_3_1/xla_run}}]]', false],
  ['Out of memory while trying to allocate 9 bytes\n\t [[{{node PartitionedCall_12}}]]', false],
  ['libdevice not found at ./libdevice.10.bc\n\t [[{{node cluster_0_1/xla_compile}}]]', false],
  ['No algorithm worked!\n\t [[{{node Conv2D_3}}]]', false],
])('blames XLA for %j: %s', (message, isBlamed) => {
  expect(namesXlaOp(message) && mayWorkWithoutXla(message)).toBe(isBlamed);
});
