export { arithmeticOf } from './arithmetic.ts';
export type { TfjsBackend } from './backend/backend-contract.ts';
export { registerTfjsBackend } from './backend/tfjs-backend.ts';
export { compilationNote, type CudaFacts, cudaFacts } from './cuda.ts';
export { eagerEngine } from './eager-engine.ts';
export type * from './engine.ts';
export {
  BackendMissingError,
  InstallError,
  OperationError,
  ProgramDefinitionError,
  RunAbandonedError,
  RuntimeLoadError,
  RuntimeMissingError,
  RuntimeOptionsError,
  RuntimeStartedError,
  TensorFlowError,
  TraceAssignError,
  TraceConstantError,
  TraceGradientError,
  TraceRandomError,
  TraceUnusedError,
  TraceValueError,
  XlaError,
} from './errors.ts';
export { processorHasBf16 } from './hardware/bf16.ts';
export { type ProductChain, productRate } from './product-rate.ts';
export { gpusOf, startRuntime, type Device, type Runtime, type RuntimeOptions } from './runtime.ts';
export { locateTensorflow, mayUseTf32, startTensorflow } from './start-tensorflow.ts';
export { tensorflowEngine } from './tensorflow-engine.ts';
export { float32BitInProduct } from './tf32-check.ts';
export { isCpuBuild, locateRuntime, type RuntimeLocation } from './install/location.ts';
