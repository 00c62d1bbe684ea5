import { writeFileSync } from 'node:fs';
import { createServer, type Server } from 'node:net';
import { join } from 'node:path';
import { firstInTest } from '@circlet/testing/cases';
import { afterAll, describe, it } from 'vitest';
import { type BadInput, expectRefusal, launching, options, type Start, typing } from './support/bad-input.ts';
import type { Place } from './support/place.ts';
import { circlet, entries, start, worker } from './support/program.ts';

// Mistakes that are found before TensorFlow is loaded. The others are in bad-input.long.test.ts.

const spoilRecipe =
  (line: string) =>
  (place: Place): Start => {
    const recipe = place.recipe({ steps: 3, more: line });
    return () => circlet(['launch', `--recipe=${recipe}`], options(place));
  };

const commandLine: readonly BadInput[] = [
  { what: 'unknown command', prepare: typing('trian'), names: ['trian'] },
  { what: 'unknown flag', prepare: launching('--wrokers=2'), names: ['--wrokers', '--workers'] },
  { what: 'argument that is no flag', prepare: launching('fast'), names: ['launch'] },
  { what: 'flag without its value', prepare: launching('--seed'), names: ['--seed'] },
  { what: 'required flag missing', prepare: typing('serve'), names: ['--bind'] },
  { what: '--workers=0', prepare: launching('--workers=0'), names: ['--workers', '0'] },
  {
    what: '--workers=abc',
    prepare: launching('--workers=abc'),
    names: ['--workers', 'abc'],
  },
  {
    what: '--security unknown',
    prepare: launching('--security=tls'),
    names: ['--security', 'tls', 'plain'],
  },
  {
    what: '--metrics-host that others reach, without a token',
    prepare: launching('--metrics-host=0.0.0.0'),
    names: ['--metrics-host', '0.0.0.0', '--metrics-token-file'],
  },
  {
    what: '--metrics-port out of range',
    prepare: launching('--metrics-port=70000'),
    names: ['--metrics-port', '70000'],
  },
  { what: '--log-format unknown', prepare: launching('--log-format=xml'), names: ['--log-format', 'xml', 'json'] },
  { what: '--set without a value', prepare: launching('--set=seed'), names: ['--set', 'seed'] },
  {
    what: 'prediction for a link that is none',
    prepare: typing('predict', '--link=25Gps'),
    names: ['--link', '25Gps'],
  },
  {
    what: 'prediction from what is no run',
    prepare: typing('predict', '--run=images'),
    names: ['--run', 'images'],
  },
  {
    what: 'audit of what is no run',
    prepare: typing('audit', 'images'),
    names: ['ledger.jsonl', 'images'],
  },
  {
    what: 'audit of a ledger that a later release wrote',
    prepare: (place) => {
      writeFileSync(join(place.data, 'ledger.jsonl'), '{"chain":"?","kind":"ledger","format":2}\n');
      return typing('audit', 'images')(place);
    },
    names: ['ledger.jsonl', 'format 2'],
  },
  {
    what: '--resume of what is no run',
    prepare: launching('--resume=images'),
    names: ['--resume', 'images'],
  },
  {
    what: '--trace in a folder that is not there',
    prepare: launching('--trace=nowhere/trace.json'),
    names: ['--trace', 'nowhere/trace.json'],
  },
  { what: '--run-dir with files', prepare: launching('--run-dir=images'), names: ['--run-dir', 'images'] },
  {
    what: '--runs below a file',
    prepare: launching('--runs=recipe-0.yaml'),
    names: ['--runs', 'recipe-0.yaml'],
  },
];

const recipes: readonly BadInput[] = [
  {
    what: 'unknown preset',
    prepare: typing('launch', '--recipe=face-r101'),
    names: ['face-r101', 'face-r100'],
  },
  {
    what: 'recipe that is a folder',
    prepare: typing('launch', '--recipe=images'),
    names: ['recipe', 'images'],
  },
  { what: 'recipe that is no YAML', prepare: spoilRecipe(']'), names: ['YAML'] },
  { what: 'unknown key in the file', prepare: spoilRecipe('sede: 1'), names: ['sede', 'seed'] },
  {
    what: 'unknown key in --set',
    prepare: launching('--set=model.dept=18'),
    names: ['model.dept', 'depth'],
  },
  { what: 'wrong type', prepare: launching('--epochs=many'), names: ['epochs', 'many'] },
  {
    what: 'value that is none of those allowed',
    prepare: launching('--precision=fp8'),
    names: ['precision', 'fp8', 'bf16'],
  },
  {
    what: 'batch that P×K does not make',
    prepare: launching('--set=batch.global=10'),
    names: ['batch.global', '10'],
  },
  {
    what: 'batch that shards do not divide',
    prepare: launching('--set=batch.shardSize=3'),
    names: ['batch.global', 'batch.microBatchSize', '3'],
  },
  { what: 'more workers than samples', prepare: launching('--workers=9'), names: ['9', '8'] },
  {
    what: 'more workers than shards',
    prepare: launching('--workers=3', '--set=batch.shardSize=4'),
    names: ['--workers', 'batch.microBatchSize', '3'],
  },
];

const images: readonly BadInput[] = [
  {
    what: 'no data named',
    prepare: typing('launch', '--recipe=face-r100'),
    names: ['face-r100', '--data'],
  },
  { what: 'data that is not there', prepare: launching('--data=nowhere'), names: ['--data', 'nowhere'] },
  {
    what: 'data that is no folder or zip',
    prepare: launching('--data=recipe-0.yaml'),
    names: ['recipe-0.yaml', 'docs/train/data.md'],
  },
];

const host: readonly BadInput[] = [
  {
    what: 'port of /metrics in use',
    prepare: async (place) => launching(`--metrics-port=${await portInUse()}`)(place),
    names: ['/metrics', '127.0.0.1:'],
    exitCode: 1,
  },
  {
    what: 'port of the coordinator in use',
    prepare: async (place) => typing('serve', `--bind=tcp://127.0.0.1:${await portInUse()}`)(place),
    names: ['tcp://127.0.0.1:'],
    exitCode: 1,
  },
  {
    what: 'address that is none',
    prepare: typing('serve', '--bind=here'),
    names: ['--bind', 'here'],
  },
  {
    what: 'address of another host',
    prepare: typing('serve', '--bind=tcp://192.0.2.1:7000'),
    names: ['tcp://192.0.2.1:7000'],
  },
  {
    what: 'address that is empty, as from a variable that is not set',
    prepare: (place) => () => worker(['join', '--coordinator=tcp://127.0.0.1:7000', '--host='], options(place)),
    names: ['--host', 'empty'],
  },
  {
    what: 'port that is none',
    prepare: (place) => () => worker(['join', '--coordinator=tcp://127.0.0.1:99999'], options(place)),
    names: ['--coordinator', 'tcp://127.0.0.1:99999'],
  },
  {
    what: 'coordinator unreachable',
    prepare: (place) => () => worker(['join', '--coordinator=tcp://127.0.0.1:9', '--patience=1'], options(place)),
    names: ['tcp://127.0.0.1:9'],
    exitCode: 1,
  },
  {
    what: 'join token that is damaged',
    prepare: (place) => () =>
      worker(['join', '--coordinator=tcp://127.0.0.1:9'], options(place, { CIRCLET_TOKEN: 'circlet1-AAAA' })),
    names: ['token'],
  },
  {
    what: 'coordinator’s address that is none',
    prepare: (place) => () => worker(['join', '--coordinator=there'], options(place)),
    names: ['--coordinator', 'there'],
  },
  {
    what: 'neither a package index nor TensorFlow',
    prepare: (place) => {
      const recipe = place.recipe({ steps: 3 });
      return () =>
        circlet(
          ['launch', `--recipe=${recipe}`],
          options(place, { XDG_CACHE_HOME: place.path, PATH: place.path, PIP_NO_INDEX: '1' }),
        );
    },
    names: ['PIP_NO_INDEX'],
  },
  {
    what: 'neither a package index nor TensorFlow, for the quick start: before its images are drawn',
    prepare: (place) => () =>
      circlet(['launch'], options(place, { XDG_CACHE_HOME: place.path, PATH: place.path, PIP_NO_INDEX: '1' })),
    names: ['PIP_NO_INDEX'],
  },
  {
    what: 'no package index',
    prepare: (place) => () =>
      start(
        process.execPath,
        [entries.install],
        options(place, { XDG_CACHE_HOME: place.path, PATH: place.path, PIP_NO_INDEX: '1' }),
      ),
    names: ['PIP_NO_INDEX'],
  },
];

const listening: Server[] = [];

/** A port of this host that somebody listens on until the tests end. */
async function portInUse(): Promise<number> {
  const server = createServer();
  listening.push(server);
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  return (server.address() as { port: number }).port;
}

afterAll(() => listening.forEach((server) => server.close()));

describe.concurrent.each([
  ['the command line', commandLine],
  ['the recipe', recipes],
  ['the images', images],
  ['the host', host],
])('%s', (_subject, table) => {
  it.each(firstInTest(1, table).map((bad) => [bad.what, bad] as const))('%s', (_what, bad) => expectRefusal(bad));
});
