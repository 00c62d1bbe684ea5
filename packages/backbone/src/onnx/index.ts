import '../index.ts';

export { type OnnxNetwork, onnxNetwork } from './network.ts';
export { tensorOf, valueOf } from '@circlet/onnx';
