/**
 * TensorFlow can call some two thousand functions of CUDA, cuBLAS and cuDNN. The files in native/ define those whose answers
 * matter. This module generates C for all of them as weak symbols, which those definitions override.
 */

const ENTRY_POINT = /^(?:cu[A-Z]|cuda[A-Z]|__cuda|cublas|cudnn[A-Z]|nvml[A-Z])\w*$/;

/** The first pattern that matches a function's name gives its body. */
const BODIES: readonly (readonly [RegExp, string])[] = [
  // Skipping a copy, an allocation or a node of a graph would corrupt the bytes that tests follow.
  [
    /^cu(?:da)?(?:Memcpy|Memset|MemAlloc|Malloc|GraphAdd\w*Node|GraphExec\w*(?:SetParams|Update))/,
    'fail("%s is not implemented; add it to native/", __func__);',
  ],
  // These compute on a real GPU, so they count as launches. Their first argument is the library's handle.
  [
    /^cublas\w*(?:[gG]emm|gemv)|^cudnn(?!Get|Find|Set)\w*(?:Forward|Backward|Execute|TransformTensor$)/,
    'return launch_product(first, __func__);',
  ],
  // NVML starts, and then answers every question with NVML_ERROR_NOT_SUPPORTED.
  [/^nvml(?!Init|Shutdown)/, 'return 3;'],
];

/** @param symbolTable - The output of `nm` for libtensorflow_framework, which holds a stub for each function. */
export function defaultEntryPoints(symbolTable: string): string {
  const defined = Array.from(symbolTable.matchAll(/ [TW] (\w+)$/gm), ([, name = '']) => name);
  const names = new Set(defined.filter((name) => ENTRY_POINT.test(name)));
  const definitions = [...names].map((name) => {
    const body = BODIES.find(([pattern]) => pattern.test(name))?.[1] ?? 'return SUCCESS;';
    return `__attribute__((weak)) Status ${name}(Handle first) { ${body} }`;
  });
  return ['#include "null-gpu.h"', ...definitions, ''].join('\n');
}
