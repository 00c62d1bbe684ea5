import { STOP_SIGNALS } from '@circlet/common';
import { decide, decisionRule, openResidentModel } from '@circlet/inference/serving';
import { type ModelCall, type ModelMessage, type ModelReply, sentError, type TaskOptions } from './messages.ts';

/** Keeps a model loaded for the library's `loadModel`, and answers its parent's calls until the parent closes it. */
export async function answerCalls(options: TaskOptions<'model'>): Promise<void> {
  // A service manager signals every process of a program, which still needs the model for its last requests.
  for (const name of STOP_SIGNALS) process.on(name, () => undefined);
  const send = (reply: ModelReply): void => void process.send?.(reply, () => undefined);
  await using model = await openResidentModel(options);
  for (const caveat of model.found.caveats) process.stderr.write(`${caveat}\n`);
  await model.warmUp(1);

  async function answer(call: ModelCall) {
    if (call.method === 'embed') return model.embed(call.images, { firstNumber: call.firstNumber });
    const rule = decisionRule(call.calibration, call.choice, model.thresholdHint);
    const [first, second] = (await model.embed(call.images)) as [Float32Array, Float32Array];
    return decide(first, second, rule);
  }

  await new Promise<void>((close) => {
    process.on('message', (message: ModelMessage) => {
      if (message.kind === 'close') return close();
      const { id, call } = message;
      answer(call).then(
        (result) => send({ kind: 'answer', id, result }),
        (error: unknown) => send({ kind: 'failure', id, error: sentError(error) }),
      );
    });
    send({ kind: 'ready', info: model.info });
  });
}
