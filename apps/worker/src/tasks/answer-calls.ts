import { onStopSignals, recordPhase } from '@circlet/common';
import { compareWith, decisionRule, faceDetector, openResidentModel } from '@circlet/inference/serving';
import { locateTensorflow, startTensorflow, tensorflowEngine } from '@circlet/tensorflow';
import {
  type DetectorCall,
  type ModelCall,
  type ModelMessage,
  type ModelReply,
  sentError,
  type TaskOptions,
} from './messages.ts';

/** Keeps a model loaded for the library's `loadModel`, and answers its parent's calls until the parent closes it. */
export async function answerCalls(options: TaskOptions<'model'>): Promise<void> {
  // A service manager signals every process of a program, which still needs the model for its last requests.
  onStopSignals(() => undefined);
  recordPhase('loading the model');
  await using model = await openResidentModel(options);
  for (const caveat of model.found.caveats) process.stderr.write(`${caveat}\n`);
  await answerUntilClosed(model.info, async (call: ModelCall) => {
    recordPhase(call.method);
    if (call.method === 'embed') return model.embed(call.images, { firstNumber: call.firstNumber });
    if (call.method === 'embedFaces') return model.embedFaces(call.images, call.scope, { face: call.face });
    const rule = decisionRule(call.calibration, call.choice, model.thresholdHint, model.info.publishedThreshold);
    return compareWith(model, call.images, rule);
  });
}

/** Runs a face detector for a parent that may not load TensorFlow, such as `prepare --faces`. */
export async function answerDetectorCalls({ file, threads }: TaskOptions<'detector'>): Promise<void> {
  const runtime = startTensorflow({ directory: locateTensorflow().directory, threads });
  const detector = faceDetector(file, tensorflowEngine(runtime));
  await answerUntilClosed(null, ({ view, minScore }: DetectorCall) => detector.detect(view, minScore));
}

function answerUntilClosed<Call>(info: unknown, answer: (call: Call) => Promise<unknown>): Promise<void> {
  const send = (reply: ModelReply<unknown>): void => void process.send?.(reply, () => undefined);
  return new Promise((close) => {
    process.on('message', (message: ModelMessage<Call>) => {
      if (message.kind === 'close') return close();
      const { id, call } = message;
      answer(call).then(
        (result) => send({ kind: 'answer', id, result }),
        (error: unknown) => send({ kind: 'failure', id, error: sentError(error) }),
      );
    });
    send({ kind: 'ready', info });
  });
}
