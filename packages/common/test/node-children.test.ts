import { once } from 'node:events';
import { afterEach, expect, it, vi } from 'vitest';
import { spawnRecorded } from '../src/crash-record.ts';
import { runNode, spawnNode, startThread } from '../src/node-children.ts';

afterEach(() => void vi.unstubAllEnvs());

const stdio: ['ignore', 'ignore', 'inherit', 'ipc'] = ['ignore', 'ignore', 'inherit', 'ipc'];

it.each([
  ['spawnNode', (args: string[]) => spawnNode(args, { stdio })],
  ['spawnRecorded', (args: string[]) => spawnRecorded(process.execPath, args, { stdio })],
])('a child of %s sends only its own messages under node --watch', async (_name, start) => {
  vi.stubEnv('WATCH_REPORT_DEPENDENCIES', '1');
  const child = start(['-e', `import('data:text/javascript,').then(() => process.send('own'))`]);
  const messages: unknown[] = [];
  child.on('message', (message) => messages.push(message));
  await once(child, 'close');
  expect(messages).toEqual(['own']);
});

it("a child keeps the user's options of Node, but waits for no debugger", () => {
  vi.stubEnv('NODE_OPTIONS', '--inspect-port=0 --no-warnings');
  expect(runNode(['-p', 'process.env.NODE_OPTIONS'])?.stdout.trim()).toBe('--no-warnings');
});

it("a thread's own messages are told from the imports that Node 26 reports", async () => {
  // Node refuses this option in an environment that is passed to a thread.
  vi.stubEnv('NODE_OPTIONS', '--v8-pool-size=2');
  const posted = [{ 'watch:import': ['file:///a.js'] }, 0, { 'watch:require': ['/b.js'] }, { result: 1 }];
  const program = `import { parentPort, workerData } from 'node:worker_threads'; workerData.forEach((each) => parentPort.postMessage(each));`;
  const messages: unknown[] = [];
  await once(
    startThread(new URL(`data:text/javascript,${program}`), { workerData: posted }, (each) => messages.push(each)),
    'exit',
  );
  expect(messages).toEqual([0, { result: 1 }]);
});
