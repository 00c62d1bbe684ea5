import * as tf from '@tensorflow/tfjs-core';
import type { TfjsBackend } from '../backend/backend-contract.ts';
import { type GraphNode, operationOf, typeAttribute } from '../compile/graph.ts';
import { DT } from '../dtypes.ts';
import { gpusOf, type Runtime } from '../runtime.ts';
import type { Kernel } from './kernel.ts';

/** secondsUntil of @circlet/ops in a trace: the difference of two clocks in the graph, of which the first waits for nothing. */
export function secondsUntilKernel(runtime: Runtime, tfjs: TfjsBackend): Kernel {
  return ({ x }, _attributes, backend) => {
    const trace = tfjs.activeProgram()?.trace;
    if (trace === undefined || gpusOf(runtime).length > 0 || mustBeDeterministic()) return tf.scalar(NaN);
    const { graph } = trace;
    const [id] = backend.getInputTensorIds([x as tf.TensorInfo]);
    // In float64: float32 has minutes of the seconds since 1970.
    const [begin] = graph.add('Timestamp', [], [], 1);
    const [end] = graph.add('Timestamp', [], [], 1, [operationOf(trace.node(id as number))]);
    const seconds = graph.add1('Sub', [end, begin] as GraphNode[], [typeAttribute('T', DT.DOUBLE)]);
    return backend.createOutputTensor(trace.register(graph.cast(seconds, DT.FLOAT)));
  };
}

/** TensorFlow then refuses to tell the time. It reads the variable itself, whoever has set it. */
function mustBeDeterministic(): boolean {
  return /^(1|true)$/i.test(process.env['TF_DETERMINISTIC_OPS'] ?? '');
}
