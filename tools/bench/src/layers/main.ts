import { readFlags, runBench } from '../command-line.ts';
import { type LayersOptions, timeLayersModel } from './time-layers-model.ts';

const USAGE = `Times the training of one tfjs layers model, a ResNet-14, on Circlet's TensorFlow backend: compiled through fromLayersModel, and
in turn with model.fit. Both use the same weights, images, Circle loss, optimizer and threads. Above 1, the compiled step is faster.

  npx nx run bench:layers

  --batch=N    Images in each step (default 64)
  --side=N     Height and width of the images (default 32)
  --steps=N    Steps in each turn (default 5)
  --turns=N    Turns of each side (default 7)
  --threads=N  Threads of TensorFlow (default 2)
  --json       Print one JSON object as the last line
  --help       Print this text`;

function parseOptions(args: readonly string[]): (LayersOptions & { readonly json: boolean }) | null {
  const flags = readFlags(args, {
    texts: ['batch', 'side', 'steps', 'turns', 'threads'],
    switches: ['json'],
    usage: USAGE,
  });
  if (flags === null) return null;
  const options = {
    batch: flags.count('batch', 64),
    side: flags.count('side', 32),
    steps: flags.count('steps', 5),
    turns: flags.count('turns', 7),
    threads: flags.count('threads', 2),
    json: flags.isSet('json'),
  };
  if (options.batch < 8) flags.problems.push(`--batch must be at least 8, got ${options.batch}`);
  flags.mustBeRight();
  return options;
}

await runBench(parseOptions, USAGE, async (options) => {
  const report = await timeLayersModel(options);
  if (options.json) console.log(JSON.stringify(report));
});
