// This program runs one rank of the data-parallel benchmark. `serveRank` describes its protocol.
import { serveRank } from '../rank-program.ts';
import { deviceIdle } from './device-idle.ts';
import { trainingStep } from '../step/training-step.ts';
import type { RankStep, RankTask } from './teams.ts';

await serveRank<RankTask, RankStep>('bench-train', (engine, group, { configuration, classes, onGpu }) => {
  if (onGpu && engine.usesGpu !== true) {
    throw new Error(`This rank was given a GPU, but it runs ${engine.description}. Run 'circlet doctor --gpus'.`);
  }
  const idle = onGpu ? deviceIdle(engine) : null;
  const step = trainingStep(engine, configuration, classes, group);
  return {
    async run() {
      const { loss, gradientNorm, seconds, measured } = await step.run();
      await idle?.wait();
      return {
        loss,
        gradientNorm,
        allReduceSeconds: seconds.allReduce,
        hiddenSeconds: seconds.allReduceHidden,
        measured,
      };
    },
    weightsHash: () => step.weightsHash(),
    [Symbol.asyncDispose]() {
      idle?.[Symbol.dispose]();
      return step[Symbol.asyncDispose]();
    },
  };
});
