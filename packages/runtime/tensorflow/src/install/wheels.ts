/** The SHA-256 of wheels, by file name. */
export type WheelChecksums = Readonly<Record<string, string>>;

/**
 * TensorFlow accepts a range of CUDA's libraries, but their kernels decide a step's bits, so every host gets these releases.
 * cuDNN 9.10 is the last release that supports Pascal and Volta (V100), and it also supports Blackwell.
 */
export const PINNED_WHEELS: WheelChecksums = {
  'tensorflow_cpu-2.22.1-cp312-cp312-manylinux_2_27_x86_64.whl':
    'fb8d8933e904476a96d3b9c0e9fd74d74a1e141d85315625d49e1e0cd945d03e',
  'tensorflow-2.22.1-cp312-cp312-manylinux_2_27_x86_64.whl':
    'b4798cd26a93f4a13a9b2b5c6559b42fde3ec7b60c60a13d6e523e78d93756fd',
  'tensorflow-2.22.1-cp312-cp312-manylinux_2_27_aarch64.whl':
    '18f3f758b86cf4afb8eb361b62f6635de62b1af6308f988cbb0d1757c42b70e8',
  'tensorflow-2.22.1-cp312-cp312-macosx_12_0_arm64.whl':
    '2c8acdcb2b4fbbd143c61ad3e47dcd23c534514bf0d45c3b12c6794a73e3d755',
  'tensorflow_cpu-2.22.1-cp310-cp310-win_amd64.whl': '111e71cbccccda44b5ed2620dd6dece3df553fe53355221a2d14276a0b8a8fb0',
  'tensorflow_cpu-2.22.1-cp311-cp311-win_amd64.whl': '7efbd108ee7bc950aafddaba5e26f12c428a1fc6e5a5ede386bd8606578e7b7c',
  'tensorflow_cpu-2.22.1-cp312-cp312-win_amd64.whl': '745130e442d13b9173bdf4444adc9453d99a0bfaaa819d848fbf36543d146304',
  'tensorflow_cpu-2.22.1-cp313-cp313-win_amd64.whl': '09408bc13ff0751d94f3a8e38240bf1c92d2b076f5a8df8b54f2231f31770973',
  'tensorflow_cpu-2.22.1-cp314-cp314-win_amd64.whl': '5202d11d2a2403c5c70caefefbe632435eeba171e507b00f7bd50b67dff46e87',
  'nvidia_cublas_cu12-12.9.1.4-py3-none-manylinux_2_27_x86_64.whl':
    '453611eb21a7c1f2c2156ed9f3a45b691deda0440ec550860290dc901af5b4c2',
  'nvidia_cuda_cupti_cu12-12.9.79-py3-none-manylinux_2_25_x86_64.whl':
    '096bcf334f13e1984ba36685ad4c1d6347db214de03dbb6eebb237b41d9d934f',
  'nvidia_cuda_nvcc_cu12-12.9.86-py3-none-manylinux2010_x86_64.manylinux_2_12_x86_64.whl':
    '5d6a0d32fdc7ea39917c20065614ae93add6f577d840233237ff08e9a38f58f0',
  'nvidia_cuda_nvrtc_cu12-12.9.86-py3-none-manylinux2010_x86_64.manylinux_2_12_x86_64.whl':
    '210cf05005a447e29214e9ce50851e83fc5f4358df8b453155d5e1918094dcb4',
  'nvidia_cuda_runtime_cu12-12.9.79-py3-none-manylinux2014_x86_64.manylinux_2_17_x86_64.whl':
    '25bba2dfb01d48a9b59ca474a1ac43c6ebf7011f1b0b8cc44f54eb6ac48a96c3',
  'nvidia_cudnn_cu12-9.10.2.21-py3-none-manylinux_2_27_x86_64.whl':
    '949452be657fa16687d0930933f032835951ef0892b37d2d53824d1a84dc97a8',
  'nvidia_cufft_cu12-11.4.1.4-py3-none-manylinux2014_x86_64.manylinux_2_17_x86_64.whl':
    'c67884f2a7d276b4b80eb56a79322a95df592ae5e765cf1243693365ccab4e28',
  'nvidia_curand_cu12-10.3.10.19-py3-none-manylinux_2_27_x86_64.whl':
    '49b274db4780d421bd2ccd362e1415c13887c53c214f0d4b761752b8f9f6aa1e',
  'nvidia_cusolver_cu12-11.7.5.82-py3-none-manylinux_2_27_x86_64.whl':
    '15da72d1340d29b5b3cf3fd100e3cd53421dde36002eda6ed93811af63c40d88',
  'nvidia_cusparse_cu12-12.5.10.65-py3-none-manylinux2014_x86_64.manylinux_2_17_x86_64.whl':
    '73060ce019ac064a057267c585bf1fd5a353734151f87472ff02b2c5c9984e78',
  'nvidia_nccl_cu12-2.32.7-py3-none-manylinux_2_27_x86_64.whl':
    'bd5afed3ab97da24cfa7986abf061f84cb651f507d6b46ab12a0518f45cf5a4b',
  'nvidia_nvjitlink_cu12-12.9.86-py3-none-manylinux2010_x86_64.manylinux_2_12_x86_64.whl':
    'e3f1171dbdc83c5932a45f0f4c99180a70de9bd2718c1ab77d14104f6d7147f9',
};

/** The libraries are taken from the wheels for this Python. Only on Windows must the version be the user's. */
export const WHEEL_PYTHON = '3.12';

export function pythonTag(version: string): string {
  return `cp${version.replace('.', '')}`;
}

export interface PinnedWheel {
  /** The project's name on a package index, such as `tensorflow-cpu`. */
  readonly project: string;
  readonly version: string;
  readonly file: string;
  readonly sha256: string;
}

/** Finds the wheel of a requirement's project for the architecture of these platform tags. */
export function pinnedWheel(
  wheels: WheelChecksums,
  requirement: string,
  platforms: readonly string[],
  pythonVersion: string = WHEEL_PYTHON,
): PinnedWheel | null {
  const [project = ''] = requirement.split(/[<>=!~]/);
  const architecture = /(?:x86_64|aarch64|arm64|amd64)$/.exec(platforms[0] ?? '')?.[0];
  for (const [file, sha256] of Object.entries(wheels)) {
    const [name = '', version = '', python] = file.split('-');
    if (python !== 'py3' && python !== pythonTag(pythonVersion)) continue;
    if (name.replaceAll('_', '-') === project && file.endsWith(`_${architecture}.whl`))
      return { project, version, file, sha256 };
  }
  return null;
}
