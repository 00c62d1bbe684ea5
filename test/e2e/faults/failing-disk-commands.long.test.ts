// The invariant: whichever command reads images from whichever format, a fault of the disk is never taken for a fact.
// After a brief fault the result is that of a healthy disk. A lasting one is named, and never ends in the exit code 2,
// and the same command on the healthy disk then gives the healthy result. CIRCLET_TEST_SEED draws other faults.
import { cpSync, existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { constants } from 'node:os';
import { join } from 'node:path';
import { tar } from '@circlet/testing/tar';
import * as fc from 'fast-check';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { insightFace } from '../../../packages/data/src/formats/synthetic/write-record-io.ts';
import { canCompile, faultyDisk } from '../support/faulty-disk.ts';
import { patternImage, writeImageFolder } from '../support/images.ts';
import { writeModel } from '../support/model.ts';
import { type Place, temporaryPlace } from '../support/place.ts';
import { circlet, workspace } from '../support/program.ts';
import { lastJson } from '../support/runs.ts';

const EXTENTS = ['one image', 'a part', 'all'] as const;

interface Source {
  readonly path: string;
  /** What fails for each extent, as faulty-disk.c reads it. */
  readonly failing: readonly [string, string, string];
  readonly isContainer?: boolean;
}

const OF_FILES = ['/disk/photos/c05/2.pgm', '/3.pgm', '/disk/'] as const;
const inContainer = (path: string): Source => ({
  path,
  failing: ['/disk/ 90000 90001', '/disk/ 100000 160000', '/disk/'],
  isContainer: true,
});
const SOURCES = {
  folder: { path: 'disk/photos', failing: OF_FILES },
  plugin: { path: 'disk/photos', failing: OF_FILES },
  RecordIO: inContainer('disk/rec'),
  tar: inContainer('disk/set.tar'),
  Parquet: { path: 'disk/hub', failing: ['train-00001 100 101', 'train-00001', '/disk/'], isContainer: true },
} satisfies Record<string, Source>;
type Format = keyof typeof SOURCES;

const PLUGIN = `import { readdirSync, readFileSync } from 'node:fs';
import { defineDataset } from 'circlet';
export default defineDataset({
  name: 'own',
  open: ({ source }) =>
    readdirSync(source).flatMap((label) => readdirSync(source + '/' + label).map((name) => ({ id: label + '/' + name, label }))),
  read: (id, { source }) => readFileSync(source + '/' + id),
});`;

let place: Place;
let recipe: string;
const textOf = (path: string): string => readFileSync(join(place.path, path), 'latin1');
const ranCommand = async (args: string[]): Promise<string> => {
  await using program = circlet(args, { cwd: place.path });
  const { code, stdout } = await program.ended;
  expect(code, program.output).toBe(0);
  return stdout;
};

interface Command {
  readonly formats: readonly Format[];
  readonly args: (data: string) => string[];
  /** Returns what the command has stored in `out`, or printed. */
  readonly result: (stdout: string) => unknown;
}

const MODEL = ['--model=model', '--threads=1'];
const TRAINING = ['--run-dir=out', '--threads=1', '--steps=4'];
const isComplete = (): unknown => (JSON.parse(textOf('out/report.json')) as { complete: boolean }).complete;
const ALL: Format[] = ['folder', 'plugin', 'RecordIO', 'tar'];
const COMMANDS: Record<string, Command> = {
  prepare: {
    formats: [...ALL, 'Parquet'],
    args: (data) => ['prepare', `--data=${data}`, '--out=out'],
    result: () => textOf('out/prepared.json'),
  },
  embed: {
    formats: ALL,
    args: (data) => ['embed', `--images=${data}`, '--output=out/rows.jsonl', ...MODEL],
    // A row that is computed later, in a smaller batch, may differ in its last bits.
    result: () => textOf('out/rows.jsonl').replaceAll(/\[.*\]/g, ''),
  },
  evaluate: {
    formats: ALL,
    args: (data) => ['evaluate', `--data=${data}`, '--json', ...MODEL],
    result: (stdout) => lastJson(stdout),
  },
  'index add': {
    formats: ['folder', 'tar'],
    args: (data) => ['index', 'add', data, '--index=out', ...MODEL],
    result: async () => lastJson(await ranCommand(['index', 'labels', '--index=out', '--json'])),
  },
  group: {
    formats: ['folder'],
    args: (data) => ['group', data, '--output=out', '--threshold=0.99', ...MODEL],
    result: () =>
      textOf('out/groups.csv')
        .match(/c\d+\/\d\.pgm/g)
        ?.sort(),
  },
  inspect: {
    formats: ['folder', 'RecordIO', 'tar', 'Parquet'],
    args: (data) => ['inspect', data, '--json', '--sheet=sheet.jpg'],
    result: (stdout) => lastJson(stdout),
  },
  launch: {
    formats: ['folder', 'RecordIO', 'tar'],
    args: (data) => [
      'launch',
      `--recipe=${recipe}`,
      `--data=${data}`,
      '--workers=1',
      '--validate-every=2',
      ...TRAINING,
    ],
    result: isComplete,
  },
  train: {
    formats: ['folder'],
    args: (data) => ['train', data, '--pretrained=model', ...TRAINING],
    result: isComplete,
  },
};

describe.skipIf(!canCompile)('a command whose disk fails', async () => {
  beforeAll(async () => {
    place = temporaryPlace();
    // Each image fills a sector.
    const classes = Array.from({ length: 12 }, (_, at) => [0, 1, 2, 3].map((image) => patternImage(at, image, 64, 64)));
    const files = classes.flatMap((images, at) =>
      images.map((data, image) => ({ name: `c${String(at).padStart(2, '0')}/${image}.pgm`, data })),
    );
    const { rec, idx } = insightFace(classes);
    const contents = [
      ...files.map(({ name, data }) => [`disk/photos/${name}`, data] as const),
      ...Object.entries({ 'disk/rec/train.rec': rec, 'disk/rec/train.idx': idx, 'disk/set.tar': tar(files) }),
      ['plugin.mjs', PLUGIN] as const,
    ];
    for (const [name, data] of contents) {
      mkdirSync(join(place.path, name, '..'), { recursive: true });
      writeFileSync(join(place.path, name), data);
    }
    cpSync(join(workspace, 'packages/data/test/golden/hub-parquet'), join(place.path, 'disk/hub'), { recursive: true });
    recipe = place.recipe({ steps: 4 });
    await writeModel(join(place.path, 'model'), recipe, 3);
  });
  afterAll(() => place[Symbol.dispose]());

  it('names a way past its limit that works, although it has no flag for it', { timeout: 600_000 }, async () => {
    writeImageFolder(join(place.path, 'many'), { classes: 20, imagesPerClass: 11 });
    const disk = faultyDisk(place);
    disk.begin('failing', '/many/class-0');
    for (const args of [
      ['prepare', '--data=many', '--out=many-set'],
      ['index', 'add', 'many', '--index=many.db', ...MODEL],
      ['identify', 'many', '--index=many.db', '--threshold=0.5', ...MODEL],
      ['group', 'many', '--output=many-groups', '--threshold=0.99', ...MODEL],
      ['evaluate', '--data=many', ...MODEL],
    ]) {
      await using refused = circlet(args, { cwd: place.path, env: disk.env(0) });
      expect([(await refused.ended).code, refused.output]).toEqual([
        1,
        expect.stringContaining('CIRCLET_DISK_RETRY_SECONDS=skip'),
      ]);
      await using advised = circlet(args, {
        cwd: place.path,
        env: { ...disk.env(0), CIRCLET_DISK_RETRY_SECONDS: 'skip' },
      });
      expect((await advised.ended).code, advised.output).toBe(0);
    }
    disk.end('failing');
  });

  // The cheapest command meets every format. The others take turns, from a drawn one on.
  const [firstFormat = 0] = await fc.sample(fc.nat(59), { numRuns: 1 });
  const pairs = Object.entries(COMMANDS).flatMap(([name, command], at) => {
    const { formats } = command;
    const taken = name === 'prepare' ? formats : [formats[(firstFormat + at) % formats.length]!];
    return taken.map((format) => ({ name, command, format }));
  });
  const faults = await fc.sample(
    fc.record({
      errno: fc.constantFrom(...(['EIO', 'ESTALE', 'ETIMEDOUT', 'ENOTCONN', 'ECONNRESET'] as const)),
      briefExtent: fc.constantFrom(...EXTENTS),
      // The outage begins after this many reads.
      numSpared: fc.constantFrom(0, 5, 20, 40),
    }),
    { numRuns: pairs.length },
  );

  it.each(pairs.map((pair, at) => ({ ...pair, ...faults[at]! })))(
    'is $name on $format, with $errno',
    { timeout: 600_000 },
    async (row) => {
      const { command, format, errno, briefExtent, numSpared } = row;
      const source: Source = SOURCES[format];
      const args = [
        ...command.args(source.path),
        ...(format === 'plugin' ? ['--plugin=plugin.mjs', '--kind=own'] : []),
      ];
      const disk = faultyDisk(place);
      const begin = (extent: (typeof EXTENTS)[number], retrySeconds: number, numSparedFaults: number) => {
        rmSync(join(place.path, 'out'), { recursive: true, force: true });
        disk.begin('failing', source.failing[EXTENTS.indexOf(extent)]!);
        const env = {
          ...disk.env(retrySeconds),
          DISK_ERRNO: `${constants.errno[errno]}`,
          DISK_AFTER: `${numSparedFaults}`,
        };
        return circlet(args, { cwd: place.path, env });
      };
      rmSync(join(place.path, 'out'), { recursive: true, force: true });
      const healthy = await command.result(await ranCommand(args));

      {
        await using program = begin(briefExtent, 600, briefExtent === 'all' && !source.isContainer ? numSpared : 0);
        await Promise.race([program.printed(/Waiting for the disk/).catch(() => null), program.ended]);
        disk.end('failing');
        const { code, stdout } = await program.ended;
        expect([code, await command.result(stdout)], program.output).toEqual([0, healthy]);
      }
      for (const extent of EXTENTS) {
        await using program = begin(extent, 1, 0);
        const { code } = await program.ended;
        disk.end('failing');
        // The listing of a container may meet its bad sector, and a cache may spare a command the container.
        const codes = source.isContainer === true ? [0, 1] : [extent === 'all' ? 1 : 0];
        expect(codes, `${extent}: ${program.output}`).toContain(code);
        if (format !== 'Parquet')
          expect(program.output).toMatch(code === 0 ? /Skipped "/ : /CIRCLET_DATA_UNREADABLE|cannot read "/);
        const isRun = existsSync(join(place.path, 'out/run.json'));
        // A complete prepared set never changes.
        const isFinal = existsSync(join(place.path, 'out/prepared.json'));
        if (!isRun && !isFinal && existsSync(join(place.path, 'out')))
          expect(await command.result(await ranCommand(args)), extent).toEqual(healthy);
      }
    },
  );
});
