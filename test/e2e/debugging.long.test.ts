import { once } from 'node:events';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import type { Debugger } from 'node:inspector';
import { SourceMap, type SourceMapping, type SourceMapPayload } from 'node:module';
import { type AddressInfo, createServer } from 'node:net';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';
import { freePort } from '@circlet/testing/free-port';
import { naming } from '@circlet/testing/matchers';
import { expect, it } from 'vitest';
import { until } from './support/deadline.ts';
import { type Place, temporaryPlace } from './support/place.ts';
import { circlet, start, untilAllGone, workspace } from './support/program.ts';
import { JSON_LOG, reportOf, succeeded } from './support/runs.ts';

const LOOP = join(workspace, 'apps/worker/src/loop/train.ts');
const lineOf = (text: string) =>
  readFileSync(LOOP, 'utf8')
    .split('\n')
    .findIndex((line) => line.includes(text));

/** Starts the program as `npx circlet` does, from the copy of the build. */
function launch(place: Place, flags: string[], env = {}) {
  const common = [
    `--recipe=${place.recipe({ steps: 3 })}`,
    '--threads=1',
    '--skip-embeddings',
    '--run-dir=run',
    JSON_LOG,
  ];
  return start(process.execPath, [join(workspace, 'packages/circlet/bin/circlet.js'), 'launch', ...common, ...flags], {
    cwd: place.path,
    env,
  });
}

/** A client of the protocol that Chrome and VS Code speak. */
async function attach(url: string) {
  const socket = new WebSocket(url);
  const messages: { id?: number; method?: string; params?: unknown; result?: unknown }[] = [];
  socket.onmessage = ({ data }) => messages.push(JSON.parse(data as string) as object);
  await once(socket, 'open');
  const take = async (what: string, key: string | number) => {
    const find = () => messages.findIndex(({ id, method }) => (id ?? method) === key);
    return messages.splice(await until(what, find, (index) => index >= 0, 5), 1)[0];
  };
  let id = 0;
  return {
    async call(method: string, params = {}) {
      socket.send(JSON.stringify({ id: ++id, method, params }));
      return (await take(method, id))?.result;
    },
    paused: async () => (await take('a pause', 'Debugger.paused'))?.params as Debugger.PausedEventDataType,
    close: () => socket.close(),
  };
}

/** Returns the line of a script that comes from a line of the loop's source, or -1. */
function bundledLine(url: string, line: number) {
  const payload = JSON.parse(readFileSync(new URL(`${url}.map`), 'utf8')) as SourceMapPayload;
  const source = payload.sources.find((path) => new URL(path, url).href === pathToFileURL(LOOP).href);
  if (source === undefined) return -1;
  const map = new SourceMap(payload);
  return payload.mappings.split(';').findIndex((_, index) => {
    const { originalSource, originalLine } = map.findEntry(index, 20) as SourceMapping;
    return originalSource === source && originalLine === line;
  });
}

it('stops at a breakpoint in the source of the training loop, and loses no worker meanwhile', async () => {
  using place = temporaryPlace();
  const env = { CIRCLET_INSPECT_PORT: '0', CIRCLET_HEARTBEAT_TIMEOUT: '1', CIRCLET_HANG_TIMEOUT: '1' };
  await using program = launch(place, ['--workers=2'], env);
  const [, address = ''] = await program.printed(/Worker 0 waits.* (ws:\/\/127\.0\.0\.1:[\w/-]+)/);
  const client = await attach(address);
  await client.call('Debugger.enable');
  const { result } = (await client.call('Runtime.evaluate', { expression: 'process.argv[1]' })) as {
    result: { value: string };
  };
  const chunks = join(result.value, '../program');
  for (const name of readdirSync(chunks).filter((each) => each.endsWith('.js'))) {
    const url = pathToFileURL(join(chunks, name)).href;
    const lineNumber = bundledLine(url, lineOf('steps.apply('));
    if (lineNumber >= 0) await client.call('Debugger.setBreakpointByUrl', { url, lineNumber });
  }
  await client.call('Runtime.runIfWaitingForDebugger');
  await client.paused();
  await client.call('Debugger.resume');

  const [frame] = (await client.paused()).callFrames;
  const value = await client.call('Debugger.evaluateOnCallFrame', {
    callFrameId: frame?.callFrameId,
    expression: '`${action} ${loop.trainer.step}`',
  });
  expect(value).toMatchObject({ result: { value: 'apply 1' } });
  await sleep(4_000);
  client.close();
  await succeeded(program);
  expect(reportOf(program)).toMatchObject({ complete: true, steps: 3 });
  expect(program.log.filter(({ event }) => /committed|lost|hang/.test(event))).toEqual([]);
});

it('ends at Ctrl-C while a worker waits for its debugger', async () => {
  using place = temporaryPlace();
  await using program = launch(place, ['--workers=1'], { CIRCLET_INSPECT_PORT: '0' });
  await program.printed(/Worker 0 waits/);
  program.child.kill('SIGINT');
  await program.ended;
  await untilAllGone(program);
  expect(program.log.map(({ event }) => event)).not.toContain('step');
});

// Elsewhere, the test could not find the waiting worker to end it.
it.runIf(process.platform === 'linux')(
  'numbers the workers of join too, so that only the first one waits',
  async () => {
    using place = temporaryPlace();
    const flags = [`--coordinator=tcp://127.0.0.1:${await freePort()}`, '--workers=2'];
    await using program = circlet(['join', ...flags], { cwd: place.path, env: { CIRCLET_INSPECT_PORT: '0' } });
    await program.printed(/for a debugger.*for a debugger/s);
    expect(program.output).toEqual(naming('Worker 0 waits', 'Worker 1 listens'));
  },
);

it("names a debugger's port that is taken, or is no port", async () => {
  await using server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  for (const port of [String((server.address() as AddressInfo).port), 'yes']) {
    using place = temporaryPlace();
    await using program = launch(place, ['--workers=1'], { CIRCLET_INSPECT_PORT: port });
    expect((await program.ended).code).not.toBe(0);
    expect(program.output).toEqual(naming('CIRCLET_INSPECT_PORT', port));
  }
});

it.each([
  ['caught', 'throw error'],
  ['uncaught', 'process.nextTick(() => { throw error; })'],
])("names the sources in the stack of a worker's %s error, and opens no port unasked", async (_kind, statement) => {
  using place = temporaryPlace();
  const preload = join(place.path, 'fault.cjs');
  writeFileSync(
    preload,
    `Error.stackTraceLimit = 12;
    const { of } = Float32Array;
    Float32Array.of = function (...values) {
      const error = new Error('planted, with the inspector at ' + require('node:inspector').url());
      if (error.stack.includes('Steps.apply')) ${statement};
      return of.apply(this, values);
    };`,
  );
  await using program = launch(place, ['--workers=1'], { NODE_OPTIONS: `--require=${preload}` });
  await program.printed(/at (?:async )?train \(.*\)/);
  expect(program.output).toContain('planted, with the inspector at undefined');
  expect(program.output).toContain(`${LOOP}:${lineOf('steps.apply(') + 1}:`);
});
