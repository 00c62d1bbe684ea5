// Holds every documented command that trains on several GPUs to `--check`, for the hardware that its text names.
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it, vi } from 'vitest';
import { parseAllDocuments } from 'yaml';
import { parseOptions, parserOf } from '../../apps/coordinator/src/cli/command.ts';
import { loadCommand } from '../../apps/coordinator/src/cli/commands.ts';
import { writeImageFolder } from '../e2e/support/images.ts';
import { writeModel } from '../e2e/support/model.ts';
import { temporaryPlace } from '../e2e/support/place.ts';
import { circletCommands, documents, read, shellLines } from './support/markdown.ts';

interface ClusterCommand {
  readonly file: string;
  readonly line: string;
  readonly args: readonly string[];
  /** It is NaN if the text does not say how many GPUs a node has. */
  readonly numGpus: number;
}

const SCRIPT = 'tools/deploy/slurm/train.sbatch';
const MANIFEST = 'tools/deploy/kubernetes/job.yaml';
const NUMBERS: Readonly<Record<string, number>> = { two: 2, four: 4, eight: 8 };

/** Returns the first count in a text that stands before these words, as in "eight GPUs". */
function countOf(words: string, text: string): number {
  const [, count = 'NaN'] = new RegExp(`\\b(\\d+|two|four|eight)\\s+(?:${words})`).exec(text) ?? [];
  return NUMBERS[count] ?? Number(count);
}

/** Returns the number of GPUs that a shell line trains on, or null if it is not meant for several. */
function gpusOf(line: string, text: string): number | null {
  if (line.includes('--device=cpu')) return null;
  const [, workers] = /--workers=(\d+)/.exec(line) ?? [];
  // A machine without GPUs has two workers.
  if (workers !== undefined) return Number(workers) > 2 ? Number(workers) : null;
  const perNode = line.includes('train.sbatch')
    ? Number(/--gpus-per-node=(\d+)/.exec(read(SCRIPT))?.[1])
    : countOf('GPUs', text);
  const [, hosts, nodes] = /(?:--hosts=|-H )(\S+)|--n?nodes=(\d+)/.exec(line) ?? [];
  if (hosts !== undefined || nodes !== undefined) return perNode * (hosts?.split(',').length ?? Number(nodes));
  if (/\b(srun|sbatch|mpirun|torchrun)\b|--hostfile/.test(line)) return perNode * countOf('nodes|hosts', text);
  return /--device=gpu|--run-dir=s3:/.test(line) ? perNode : null;
}

function commandsIn(file: string, text: string): ClusterCommand[] {
  return shellLines(text).flatMap((line) => {
    const [args = []] = circletCommands(`    ${line}\n`);
    const numGpus = ['launch', 'serve', 'train'].includes(args[0] ?? '') ? gpusOf(line, text) : null;
    return numGpus === null ? [] : [{ file, line, args, numGpus }];
  });
}

/** A deployment file's comments have their commands indented, as Markdown does. */
const commentsOf = (file: string): string => (read(file).match(/(?<=^# ).*\n/gm) ?? []).join('');

const commands = [
  ...documents.flatMap((page) =>
    read(page)
      .split(/^## /m)
      .flatMap((section) => commandsIn(page, section)),
  ),
  ...commandsIn(SCRIPT, commentsOf(SCRIPT)),
];

const place = temporaryPlace();
const at = (name: string): string => join(place.path, name);

beforeAll(async () => {
  writeImageFolder(at('images'), { classes: 260, imagesPerClass: 4, side: 4 });
  writeFileSync(at('file'), 'a-token-that-is-long-enough-for-the-metrics', { mode: 0o600 });
  mkdirSync(at('runs'));
  await writeModel(at('model'), place.recipe({ steps: 1 }), 1);
  vi.stubEnv('CUDA_VISIBLE_DEVICES', '');
});

beforeAll(() => {
  const pairs = [1, 2].map(
    (image) => `class-00/0.pgm class-00/${image}.pgm 1\nclass-00/0.pgm class-01/${image}.pgm 0\n`,
  );
  writeFileSync(at('pairs.txt'), pairs.join(''));
});
afterAll(() => place[Symbol.dispose]());

/** Every path and bucket is replaced by a local one, and `--check` contacts no host. */
const LOCAL_PATHS: Readonly<Record<string, string>> = {
  '--data': at('images'),
  '--validate-on': `${at('images')},pairs=${at('pairs.txt')}`,
  '--metrics-token-file': at('file'),
  '--run-dir': at('runs/job'),
  '--runs': at('runs'),
};

/** Runs a command with `--check` in this process, and returns the recipe and the advice that it prints. */
async function check([name = '', ...args]: readonly string[], numGpus: number) {
  const local = args.map((arg) => {
    const [flag = ''] = arg.split('=');
    if (!flag.startsWith('--')) return at('images');
    return flag in LOCAL_PATHS ? `${flag}=${LOCAL_PATHS[flag]}` : arg;
  });
  const hardware = [`--workers=${numGpus}`, '--device=gpu'];
  // A tiny model stands in for the one on the Hub, at the size that `train` chooses for photos.
  const pretrained = name === 'train' ? [`--pretrained=${at('model')}`, '--image-size=224'] : [];
  const command = await loadCommand(name);
  const parser = parserOf(name, command);
  const flags = parseOptions(parser, command, [...local, ...hardware, ...pretrained, '--check']);
  using stdout = vi.spyOn(process.stdout, 'write').mockReturnValue(true);
  using stderr = vi.spyOn(process.stderr, 'write').mockReturnValue(true);
  expect(await command.run(flags as never, parser.args)).toBe(0);
  const [recipe = '', advice = ''] = [stdout, stderr].map(({ mock }) => mock.calls.map(([text]) => text).join(''));
  // The length of the run depends on the stand-in images, which are too few for the largest batches.
  return { recipe, advice: advice.replace(/^The (?:run has \d+|number of) steps.*\n/m, '') };
}

it('finds the cluster commands of the README, the guides, the help and the deployment files', () => {
  const found = ['README.md', 'docs/scale/', 'docs/reference/commands.md', SCRIPT].map(
    (file) => commands.filter((command) => command.file.startsWith(file)).length,
  );
  [1, 11, 5, 2].forEach((least, index) => expect(found[index], found.join()).toBeGreaterThanOrEqual(least));
});

it.each(commands)('$file: $line', async ({ args, numGpus }) => {
  expect(numGpus, 'The section must say how many GPUs the command is for').toBeGreaterThan(1);
  const { recipe, advice } = await check(args, numGpus);
  expect(recipe).toContain('optimizer:');
  // Only `train` has something to say, which is why it has chosen its recipe.
  expect(advice).not.toMatch(args[0] === 'train' ? /warning/ : /warning|--lr/);
});

it('checks the batches of the table of speeds, with the rates that the guide gives them', async () => {
  const guide = read('docs/scale/scaling.md').replaceAll(/(\d),(\d)/g, '$1$2');
  const rows = [...guide.matchAll(/^\| (\d+) +\| (\d+) +\| \d+ \(/gm)];
  expect(rows.length).toBeGreaterThan(2);
  for (const [, numGpus, batch] of rows) {
    const [, rate, epochs] = new RegExp(`^\\| ${batch} +\\| ([\\d.]+) +\\| (\\d+) `, 'm').exec(guide) ?? [];
    const flags = [`--batch-size=${batch}`, ...(rate ? [`--lr=${rate}`, `--set=schedule.warmupEpochs=${epochs}`] : [])];
    const args = ['launch', '--recipe=face-r100', '--data=faces', '--validate-on=lfw.bin', ...flags];
    expect(await check(args, Number(numGpus))).toHaveProperty('advice', '');
  }
});

it('checks the Kubernetes Job with the recipe that its guide writes', async () => {
  const job = parseAllDocuments(read(MANIFEST)).find((document) => document.get('kind') === 'Job');
  const { spec } = job?.toJS() as {
    spec: {
      completions: number;
      template: { spec: { containers: [{ args: string[]; resources: { limits: Record<string, number> } }] } };
    };
  };
  const [{ args, resources }] = spec.template.spec.containers;
  const numGpus = spec.completions * Number(resources.limits['nvidia.com/gpu']);
  const writer = commands.find(({ file }) => file === 'docs/scale/kubernetes.md');
  expect(writer?.numGpus).toBe(numGpus);
  writeFileSync(at('job.yaml'), (await check(writer?.args ?? [], numGpus)).recipe);
  expect(await check(['launch', ...args, `--recipe=${at('job.yaml')}`], numGpus)).toHaveProperty('advice', '');
});
