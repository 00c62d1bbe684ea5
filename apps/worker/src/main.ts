#!/usr/bin/env node
import { CIRCLET_VERSION, expandHomeInArgument, isStorageOutage } from '@circlet/common';
import type { LabelFlags } from '@circlet/data';
import type { CompareFlags } from '@circlet/inference/compare';
import type { EmbedFlags } from '@circlet/inference/embed';
import { whole } from '@circlet/inference/integer-flag';
import type { SearchFlags } from '@circlet/inference/search';
import { pageAccess, pageWarning, type PageFlags } from '@circlet/security';
import { Command, CommanderError } from 'commander';
import type { ApiFlags } from '@circlet/inference/api';
import { readJoinToken, waitForFile } from './control/join-keys.ts';
import { killSelf } from './kill-self.ts';
import { isUserError } from './errors.ts';
import { leaveOnSignals } from './leave-on-signals.ts';
import { hasLargePool, runWithLargePool } from './thread-pool.ts';

interface JoinFlags extends PageFlags {
  readonly coordinator: string;
  readonly slot: string;
  readonly device: string;
  readonly decoders?: string;
  readonly data?: string;
  readonly threads?: string;
  readonly host?: string;
  readonly metricsPort: string;
  readonly tokenFile?: string;
  readonly patience: string;
  readonly peerTimeoutMs?: string;
  readonly supervised?: boolean;
}

interface EvaluateFlags extends LabelFlags {
  readonly model: string;
  readonly data?: string;
  readonly kind?: string;
  readonly outsideLinks?: boolean;
  readonly protocol?: string;
  readonly pairs?: string;
  readonly split?: string;
  readonly flip?: boolean;
  readonly ks?: string;
  readonly reRank?: string;
  readonly singleShot?: boolean;
  readonly curve?: string;
  readonly saveThreshold?: boolean;
  readonly part?: string;
  readonly counts?: string;
  readonly merge?: string;
  readonly json?: boolean;
  readonly threads?: string;
}

// Whoever started this process and talks to it over IPC is gone, however it ended: nobody is left to work for. Only a worker that
// a coordinator started stays, and looks for that coordinator's successor.
const endWithStarter = (): void => killSelf('SIGKILL');
process.on('disconnect', endWithStarter);
process.stdout.on('error', () => undefined);
process.stderr.on('error', () => undefined);

const USE_PLUGINS = ['join', 'evaluate', 'summarise', 'embed', 'search', 'compare', 'api'];

const DEVICE_OPTION = ['--device <device>', 'auto, cpu or gpu; auto is a GPU when one is visible', 'auto'] as const;

/** Selects the device of a command that does not train. */
async function useDevice(command: Command): Promise<void> {
  const { selectDevice } = await import('@circlet/tensorflow/hardware');
  await selectDevice(command.opts<{ device: string }>().device, { warn: (text) => process.stderr.write(`${text}\n`) });
}

// What a command does is loaded when it is called for: all of it at once opens more files than some hosts allow.
const program = new Command('circlet-worker').version(CIRCLET_VERSION).exitOverride();
program
  .command('join')
  .description('take part in a training that a coordinator serves')
  .requiredOption('--coordinator <address>', 'tcp://host:port of the coordinator')
  .option('--token-file <file>', 'with the join token; or the variable CIRCLET_TOKEN has it')
  .option('--data <path>', 'where the data is on this host; default: where the recipe says')
  .option('--threads <number>', 'threads of TensorFlow; default: what the recipe says, else all cores')
  .option(
    '--host <address>',
    'address of this host for the other workers; default: that of its route to the coordinator',
  )
  .option('--metrics-port <port>', 'of /metrics for Prometheus; default: a free one', '0')
  .option('--metrics-host <address>', 'address to listen on for it', '127.0.0.1')
  .option('--metrics-token-file <file>', 'what its readers need to have; a must on other addresses')
  .option('--metrics-cert <file>', 'its certificate for TLS, PEM')
  .option('--metrics-key <file>', 'the key of that')
  .option(...DEVICE_OPTION)
  .option('--decoders <number>', 'image-decoding processes; default: what the recipe says, else what suits the device')
  .option('--patience <seconds>', 'how long to wait for the coordinator', '10')
  .option(
    '--peer-timeout-ms <ms>',
    'Set by the coordinator for the workers that it starts; others receive it when they join',
  )
  .option('--slot <number>', 'set by a coordinator that starts its workers itself', '-1')
  .option('--supervised', 'Set by a task of a multi-node job: the worker ignores signals and ends with that task')
  .action(async (flags: JoinFlags) => {
    const isByHand = flags.slot === '-1';
    const starter = isByHand ? 'user' : flags.supervised === true ? 'task' : 'coordinator';
    if (starter === 'coordinator') process.off('disconnect', endWithStarter);
    const leave = leaveOnSignals(starter);
    const complain = (text: string): void => {
      if (isByHand) process.stderr.write(`${text}\n`);
    };
    const metrics = pageAccess(flags, whole('--metrics-port', flags.metricsPort, 0));
    const warning = pageWarning(metrics);
    if (warning !== null) complain(warning);
    const threads = flags.threads === undefined ? undefined : whole('--threads', flags.threads, 1);
    const decoders = flags.decoders === undefined ? undefined : whole('--decoders', flags.decoders, 1);
    const patienceMs = 1000 * whole('--patience', flags.patience, 1);
    if (flags.tokenFile !== undefined) await waitForFile(flags.tokenFile, patienceMs, leave);
    if (leave.aborted && isByHand) return;
    const { selectDevice } = await import('@circlet/tensorflow/hardware');
    await selectDevice(flags.device, { training: { threads }, warn: complain });
    const { joinRun } = await import('./join.ts');
    process.exitCode = await joinRun({
      coordinator: flags.coordinator,
      slot: whole('--slot', flags.slot, -1),
      threads,
      decoders,
      data: flags.data,
      host: flags.host,
      token: readJoinToken({ file: flags.tokenFile, environment: process.env, warn: complain }),
      metrics,
      patienceMs,
      peerTimeoutMs: flags.peerTimeoutMs === undefined ? undefined : whole('--peer-timeout-ms', flags.peerTimeoutMs, 1),
      circletVersion: CIRCLET_VERSION,
      leave,
      say: (text) => {
        if (isByHand) process.stdout.write(`${text}\n`);
      },
      printWarning: complain,
    });
  });
program
  .command('evaluate')
  .description('score a trained model on images')
  .requiredOption('--model <file>', 'model.safetensors of a run, with recipe.yaml beside it')
  .option('--data <path>', 'default: the unseen classes of the data the model was trained on')
  .option('--kind <name>', 'of the data; default: auto')
  .option('--outside-links', 'links in its folder may lead out of it')
  .option(
    '--protocol <name>',
    'retrieval, verification, re-identification, templates, identification or megaface; default: as the data',
  )
  .option('--pairs <file>', "pairs to verify, laid out as LFW's pairs.txt or YTF's splits.txt")
  .option('--split <name>', 'val or test')
  .option('--layout <name>', 'classes, splits or names')
  .option('--name-pattern <regex>', 'finds the identity and the camera in file names')
  .option('--camera-pattern <regex>', 'finds the camera in file names')
  .option('--columns <list>', 'columns of a table, as in path=file,label=sku')
  .option('--image-root <folder>', 'holds the images of a table')
  .option('--flip', "adds the embedding of an image's mirror image")
  .option('--ks <list>', 'K of further Recall@K and CMC@K')
  .option('--re-rank <k1,k2,lambda>', 're-ranking by k-reciprocal encodings')
  .option('--single-shot', 'CMC over galleries with one image of each person')
  .option('--curve <file>', 'writes the points of the ROC and DET curve')
  .option('--save-threshold', 'calibrates a threshold on these images and stores it in the model')
  .option('--part <k/n>', "counts a part of megaface's distractors")
  .option('--counts <file>', 'where the counts of that part are written')
  .option('--merge <files>', 'scores the counts of all parts')
  .option('--json', 'the last line is one object with the scores')
  .option('--threads <number>', 'threads of TensorFlow; default: all cores')
  .option(...DEVICE_OPTION)
  .hook('preAction', useDevice)
  .action(async (flags: EvaluateFlags) => {
    const { evaluateModel } = await import('@circlet/inference/evaluate');
    await evaluateModel({
      model: flags.model,
      data: flags.data,
      kind: flags.kind,
      outsideLinks: flags.outsideLinks ?? false,
      protocol: flags.protocol,
      pairs: flags.pairs,
      split: flags.split,
      labels: flags,
      flip: flags.flip ?? false,
      ks: flags.ks,
      reRank: flags.reRank,
      singleShot: flags.singleShot ?? false,
      curve: flags.curve,
      saveThreshold: flags.saveThreshold ?? false,
      part: flags.part,
      counts: flags.counts,
      merge: flags.merge,
      json: flags.json ?? false,
      threads: flags.threads === undefined ? undefined : whole('--threads', flags.threads, 1),
      print: (line) => process.stdout.write(`${line}\n`),
      terminal: process.stderr,
      // Who has several processes count a part each shows one progress.
      onProgress: (progress) => process.send?.(progress),
    });
  });
program
  .command('summarise', { hidden: true })
  .description('tell circlet report, which starts this, what a model makes of images that it never saw')
  .requiredOption('--model <file>', 'model.safetensors of a run, with recipe.yaml beside it')
  .requiredOption('--out <file>', 'what is written')
  .option('--threads <number>', 'threads of TensorFlow; default: all cores')
  .option(...DEVICE_OPTION)
  .hook('preAction', useDevice)
  .action(async (flags: { readonly model: string; readonly out: string; readonly threads?: string }) => {
    const { summarise } = await import('@circlet/inference/summary');
    const threads = flags.threads === undefined ? undefined : whole('--threads', flags.threads, 1);
    await summarise({ ...flags, threads, print: (line) => process.stdout.write(`${line}\n`) });
  });
program
  .command('gradient-maps', { hidden: true })
  .description('tell circlet figures, which starts this, the gradients of losses over the plane of similarities')
  .requiredOption('--out <file>', 'what is written')
  .option('--threads <number>', 'threads of TensorFlow; default: all cores')
  .option(...DEVICE_OPTION)
  .hook('preAction', useDevice)
  .action(async (flags: { readonly out: string; readonly threads?: string }) => {
    const { gradientMaps } = await import('@circlet/inference/gradient-maps');
    const threads = flags.threads === undefined ? undefined : whole('--threads', flags.threads, 1);
    await gradientMaps({ ...flags, threads, print: (line) => process.stdout.write(`${line}\n`) });
  });
program
  .command('embed')
  .description('write the embeddings of images into a file')
  .requiredOption('--model <file>', 'a model, or the folder of the run that trained it')
  .requiredOption('--images <path>', 'a data set, a folder of images or an image')
  .requiredOption('--output <file>', '.npy, .safetensors or .jsonl')
  .option('--kind <name>', 'of the data', 'auto')
  .option('--outside-links', 'links in its folder may lead out of it')
  .option('--flip', "adds the embedding of an image's mirror image")
  .option('--layout <name>', 'classes, splits or names')
  .option('--name-pattern <regex>', 'finds the identity and the camera in file names')
  .option('--camera-pattern <regex>', 'finds the camera in file names')
  .option('--columns <list>', 'columns of a table, as in path=file,label=sku')
  .option('--image-root <folder>', 'holds the images of a table')
  .option('--raw', 'rows as the network gives them, not of length 1')
  .option('--max-broken <number>', 'broken images before it gives up; default: as the recipe says')
  .option('--json', 'the last line is one object')
  .option('--threads <number>', 'threads of TensorFlow; default: all cores')
  .option(...DEVICE_OPTION)
  .hook('preAction', useDevice)
  .action(async (flags: EmbedFlags) => {
    const { embedImages } = await import('@circlet/inference/embed');
    await embedImages(flags, {
      print: (line) => process.stdout.write(`${line}\n`),
      stream: process.stderr,
      onProgress: (progress) => process.send?.(progress),
    });
  });
program
  .command('search')
  .description('find the images whose embeddings are nearest')
  .requiredOption('--index <path>', 'what embed has made, or images, which are embedded first')
  .requiredOption('--query <path>', 'an image, a folder of images or a data set')
  .option('--model <file>', 'the model that made the index; default: where it was then; images need it')
  .option('--k <number>', 'neighbours of each query', '10')
  .option('--gallery <file>', 'writes a page with pictures')
  .option('--images <path>', 'the images of the index, for the gallery; default: where they were')
  .option('--outside-links', 'links in folders of images may lead out of them')
  .option('--json', 'the last line is one object')
  .option('--threads <number>', 'threads of TensorFlow; default: all cores')
  .option(...DEVICE_OPTION)
  .hook('preAction', useDevice)
  .action(async (flags: SearchFlags) => {
    const { search } = await import('@circlet/inference/search');
    await search(flags, { print: (line) => process.stdout.write(`${line}\n`), stream: process.stderr });
  });
program
  .command('compare', { hidden: true })
  .description('tell whether two images show the same thing; circlet compare starts this and documents its flags')
  .requiredOption('--model <file>')
  .requiredOption('--first <file>')
  .requiredOption('--second <file>')
  .option('--threshold <cosine>')
  .option('--far <rate>')
  .option('--json')
  .option('--threads <number>')
  .option(...DEVICE_OPTION)
  .hook('preAction', useDevice)
  .action(async (flags: CompareFlags) => {
    const { compareImages } = await import('@circlet/inference/compare');
    await compareImages(flags, (line) => process.stdout.write(`${line}\n`));
  });
program
  .command('api', { hidden: true })
  .description('serve a model over HTTP; circlet api starts this and documents its flags')
  .requiredOption('--model <file>')
  .requiredOption('--host <address>')
  .requiredOption('--port <number>')
  .requiredOption('--max-batch <number>')
  .requiredOption('--max-queue <number>')
  .requiredOption('--max-body <mib>')
  .requiredOption('--body-timeout <seconds>')
  .option('--index <path>')
  .option('--outside-links')
  .option('--token-file <file>')
  .option('--cert <file>')
  .option('--key <file>')
  .option('--threads <number>')
  .option(...DEVICE_OPTION)
  .hook('preAction', useDevice)
  .action(async (flags: ApiFlags) => (await import('@circlet/inference/api')).serveApi(flags));
program
  .command('probe', { hidden: true })
  .description('tell circlet doctor, which starts this, what TensorFlow or the memory of this host can do')
  .argument('<what>', 'tensorflow, memory or training')
  .argument('[settings]', 'the settings of the training probe, as JSON')
  .action(async (what: string, settings?: string) => (await import('./probe/run.ts')).runProbe(what, settings));
program
  .command('tensorflow-log', { hidden: true })
  .description('start TensorFlow and print its whole log, for a worker whose GPU it has not found')
  .argument('<directory>', 'the folder of its libraries')
  .action(async (directory: string) => {
    (await import('@circlet/tensorflow')).startRuntime({ directory, logLevel: 0 });
  });
for (const command of program.commands.filter((one) => USE_PLUGINS.includes(one.name()))) {
  command
    .option(
      '--plugin <file>',
      'A plugin file to load; may be repeated',
      (file, before: string[]) => [...before, file],
      [],
    )
    .hook('preAction', async () => {
      await (await import('@circlet/plugins')).usePlugins(command.opts<{ plugin: string[] }>().plugin);
    });
}

async function main(): Promise<void> {
  try {
    await program.parseAsync(process.argv.map(expandHomeInArgument));
  } catch (error) {
    if (error instanceof CommanderError) {
      process.exitCode = error.exitCode === 0 ? 0 : 2;
      return;
    }
    const isUsers = isUserError(error);
    const { name, code, message, stack } = error as Error & { readonly code?: string };
    // A library caller gets the error with its code.
    if (process.connected) await new Promise((sent) => process.send?.({ error: { name, code, message } }, sent));
    process.stderr.write(`${isUsers || isStorageOutage(error) ? message : (stack ?? message)}\n`);
    process.exitCode = isUsers ? 2 : 1;
  }
}

if (hasLargePool(process.env)) {
  await main();
} else {
  process.exitCode = await runWithLargePool(process);
}
// TensorFlow's threads and idle sockets would keep the process alive.
process.exit();
