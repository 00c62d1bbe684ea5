import { cpSync, mkdirSync, readFileSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, it } from 'vitest';
import { type BadInput, expectRefusal, launching, options, type Start, typing } from './support/bad-input.ts';
import { writeImageFolder } from './support/images.ts';
import { type Place, temporaryPlace } from './support/place.ts';
import { circlet, expectNoNewSharedMemory, sharedMemory } from './support/program.ts';
import { run } from './support/runs.ts';

// Mistakes that only a worker finds, or that need a trained model. The others are in bad-input.test.ts.

const home = temporaryPlace();
/** The folder of a finished run. */
const trained = join(home.path, 'trained');
const sharedMemoryBefore = sharedMemory();

beforeAll(async () => {
  await run(home, ['launch', `--recipe=${home.recipe({ steps: 3 })}`, '--workers=1', `--run-dir=${trained}`]);
});

afterAll(async () => {
  home[Symbol.dispose]();
  await expectNoNewSharedMemory(sharedMemoryBefore);
});

/** The images of a class-per-folder tree of one's own making. */
const withData =
  (make: (folder: string) => void, ...args: string[]) =>
  (place: Place): Start => {
    const folder = join(place.path, 'own');
    mkdirSync(folder);
    make(folder);
    return launching('--data=own', '--workers=1', ...args)(place);
  };

const evaluating =
  (...args: string[]) =>
  (place: Place): Start =>
  () =>
    circlet(['evaluate', `--model=${join(trained, 'model.safetensors')}`, ...args], options(place));

const withPairs =
  (lines: readonly string[], ...args: string[]) =>
  (place: Place): Start => {
    writeFileSync(join(place.path, 'pairs.txt'), lines.join('\n'));
    return evaluating('--pairs=pairs.txt', ...args)(place);
  };

/** The run gone on with, after something has happened to its files. */
const resuming =
  (spoil: (folder: string) => void, ...args: string[]) =>
  (place: Place): Start => {
    const copy = join(place.path, 'run');
    cpSync(trained, copy, { recursive: true, verbatimSymlinks: true });
    spoil(copy);
    return () => circlet(['launch', '--resume=run', ...args], options(place));
  };

const images: readonly BadInput[] = [
  {
    what: 'zip file cut off',
    prepare: (place) => {
      writeFileSync(join(place.path, 'images.zip'), 'PK\u0003\u0004 and no more');
      return launching('--data=images.zip')(place);
    },
    names: ['images.zip'],
  },
  {
    what: 'folder without images',
    prepare: withData(() => undefined),
    names: ['/own'],
  },
  {
    what: 'folder of other files',
    prepare: withData((folder) => {
      mkdirSync(join(folder, 'class'));
      writeFileSync(join(folder, 'class/notes.txt'), 'text');
    }),
    names: ['/own'],
  },
  {
    what: 'empty class',
    prepare: withData((folder) => {
      writeImageFolder(folder, { classes: 8, imagesPerClass: 4 });
      mkdirSync(join(folder, 'nobody'));
    }),
    names: ['nobody'],
  },
  {
    what: 'one image per class',
    prepare: withData((folder) => writeImageFolder(folder, { classes: 12, imagesPerClass: 1 })),
    names: ['one image'],
    numLines: 3,
  },
  {
    what: 'fewer classes than a batch needs',
    prepare: withData((folder) => writeImageFolder(folder, { classes: 4, imagesPerClass: 4 })),
    names: ['4 classes'],
  },
  {
    what: 'more broken images than the recipe allows',
    prepare: withData(
      (folder) => {
        writeImageFolder(folder, { classes: 8, imagesPerClass: 4 });
        // The limit is for each worker. With enough steps, one of them meets two of these in any order of the batches.
        for (const image of [0, 1, 2, 3]) writeFileSync(join(folder, `class-02/${image}.pgm`), 'no image');
      },
      '--workers=2',
      '--steps=30',
      '--set=data.maxBroken=1',
    ),
    names: ['class-02/', 'maxBroken'],
  },
  {
    what: 'images that are all broken',
    prepare: withData((folder) => {
      for (let c = 0; c < 8; c++) {
        mkdirSync(join(folder, `${c}`));
        for (let i = 0; i < 2; i++) writeFileSync(join(folder, `${c}/${i}.png`), 'no image');
      }
    }),
    names: ['.png'],
  },
];

const models: readonly BadInput[] = [
  {
    what: 'neither a package index nor TensorFlow to score with',
    prepare: (place) => () =>
      circlet(
        ['evaluate', `--model=${trained}`],
        options(place, { XDG_CACHE_HOME: place.path, PATH: place.path, PIP_NO_INDEX: '1' }),
      ),
    names: ['PIP_NO_INDEX'],
  },
  {
    what: 'truncated checkpoint',
    prepare: resuming((copy) => truncateSync(join(copy, 'checkpoints/step-000003/model.safetensors'), 1000)),
    names: ['model.safetensors', '1000'],
  },
  {
    what: 'truncated state of a checkpoint',
    prepare: resuming((copy) => truncateSync(join(copy, 'checkpoints/step-000003/state.json'), 100)),
    names: ['state.json'],
  },
  {
    what: 'checkpoint of another architecture',
    prepare: resuming(() => undefined, '--set=model.embeddingDimension=16'),
    names: ['model.embeddingDimension', '8 → 16'],
  },
  {
    what: 'checkpoint of other data',
    prepare: (place) => {
      writeImageFolder(join(place.path, 'others'), { classes: 10, imagesPerClass: 4 });
      return resuming(() => undefined, '--data=others')(place);
    },
    names: ['resume'],
  },
  {
    what: 'model that is not there',
    prepare: typing('evaluate', '--model=none'),
    names: ['--model', 'none'],
  },
  {
    what: 'model that is no model',
    prepare: (place) => () => circlet(['evaluate', `--model=${join(trained, 'report.json')}`], options(place)),
    names: ['report.json'],
  },
  {
    what: 'model without its recipe',
    prepare: (place) => {
      cpSync(join(trained, 'model.safetensors'), join(place.path, 'alone/model.safetensors'));
      return typing('evaluate', '--model=alone/model.safetensors')(place);
    },
    names: ['recipe.yaml', 'alone/model.safetensors'],
  },
  {
    what: 'more broken images than the recipe of the model allows',
    prepare: (place) => {
      const recipe = readFileSync(join(trained, 'recipe.yaml'), 'utf8');
      cpSync(join(trained, 'model.safetensors'), join(place.path, 'model/model.safetensors'));
      writeFileSync(join(place.path, 'model/recipe.yaml'), recipe.replace('maxBroken: 100', 'maxBroken: 0'));
      writeImageFolder(join(place.path, 'own'), { classes: 2, imagesPerClass: 3 });
      writeFileSync(join(place.path, 'own/class-01/1.pgm'), 'no image');
      return typing('evaluate', '--model=model', '--data=own')(place);
    },
    names: ['class-01/1.pgm'],
  },
  {
    what: 'unknown protocol',
    prepare: evaluating('--protocol=guess'),
    names: ['--protocol', 'guess', 'retrieval'],
  },
  {
    what: 'list of pairs that is not there',
    prepare: evaluating('--pairs=none.txt'),
    names: ['--pairs', 'none.txt'],
  },
  {
    what: 'list of pairs that is empty',
    prepare: withPairs([]),
    names: ['line 1'],
  },
  {
    what: 'list of pairs with a line that is none',
    prepare: withPairs(['2 1', 'class-01 0 1', 'class-01 0 class-03']),
    names: ['line 3', 'class-01 0 class-03'],
  },
  {
    what: 'list of pairs with an image that is not there',
    prepare: withPairs(['2 1', 'class-01 0 1', 'class-01 0 class-03 9', 'class-01 1 2', 'class-01 1 class-03 0']),
    names: ['line 3', 'class-03_0009'],
  },
  {
    what: 'list of pairs with an image that is broken',
    prepare: (place) => {
      writeImageFolder(join(place.path, 'own'), { classes: 2, imagesPerClass: 3 });
      writeFileSync(join(place.path, 'own/class-01/1.pgm'), 'no image');
      const pairs = ['2 1', 'class-00 0 1', 'class-00 0 class-01 0', 'class-01 0 2', 'class-00 2 class-01 1'];
      return withPairs(pairs, '--data=own')(place);
    },
    names: ['line 5', 'class-01/1.pgm'],
  },
  {
    what: 'pairs for a protocol without any',
    prepare: withPairs(['2 1'], '--protocol=retrieval'),
    names: ['--pairs', 'retrieval'],
  },
  {
    what: 're-identification without cameras',
    prepare: evaluating('--protocol=re-identification'),
    names: ['--camera-pattern'],
  },
  {
    what: 'camera pattern that is no pattern',
    prepare: evaluating('--protocol=re-identification', '--camera-pattern=('),
    names: ['--camera-pattern', '('],
  },
];

describe.concurrent.each([
  ['the images', images],
  ['models and checkpoints', models],
])('%s', (_subject, table) => {
  it.each(table.map((bad) => [bad.what, bad] as const))('%s', (_what, bad) => expectRefusal(bad));
});
