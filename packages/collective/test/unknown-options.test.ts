import { afterEach, expect, it, vi } from 'vitest';
import { bindLanes, connectGroup, type Group, memoryGroups } from '../src/index.ts';

const recordWarnings = () => vi.spyOn(console, 'warn').mockImplementation(() => undefined).mock.calls;
afterEach(() => vi.restoreAllMocks());

const one = () => Float32Array.of(1);
const OPS: Record<string, (group: Group, options: never) => Promise<unknown>> = {
  allReduce: (group, options) => group.allReduce(one(), options),
  allReduceTree: (group, options: object) =>
    group.allReduceTree([[one()]], { name: '', ...options, leaves: [{ first: 0, count: 1 }] }),
  allGather: (group, options) => group.allGather(one(), [1], options),
  reduceScatter: (group, options) => group.reduceScatter(one(), [1], options),
  broadcast: (group, options) => group.broadcast(one(), 0, options),
  sendToRoot: (group, options) => group.sendToRoot(one(), 0, options),
  barrier: (group, options) => group.barrier(options),
};

it.each(Object.entries(OPS))('%s names an unknown option once', async (name, call) => {
  const [warnings, [group]] = [recordWarnings(), memoryGroups(1, { generation: 1 })];
  await call(group!, { name: 'a', lane: 'bulk', signal: new AbortController().signal } as never);
  for (let step = 0; step < 3; step++) await call(group!, { name: 'a', signl: null } as never);
  expect(warnings).toEqual([[expect.stringMatching(new RegExp(`^${name}: .*"signl".*"signal"`))]]);
});

it("an option of another op, or PyTorch's name for one, is named", async () => {
  const [warnings, [group]] = [recordWarnings(), memoryGroups(1, { generation: 1 })];
  await group!.allReduce(one(), { name: 'a', op: 'mean' } as never);
  await group!.reduceScatter(one(), [1], { name: 'a', operation: 'mean' } as never);
  expect(warnings.flat()).toEqual([
    expect.stringMatching(/"op".*"operation"/),
    expect.stringMatching(/"operation" is ignored/),
  ]);
});

it('the functions that form a group name unknown options', async () => {
  const warnings = recordWarnings();
  const lanes = await bindLanes({ hostname: '127.0.0.1', sharedMemory: false, maxstreams: 1 } as never);
  const options = { job: 'a', generation: 1, rank: 0, endpoints: [lanes.endpoints], timeout: 5 };
  await (await connectGroup(lanes, options))[Symbol.asyncDispose]();
  memoryGroups(2, { generation: 1, silence: 5 } as never);
  const meant = warnings.map(([text]) => /Did you mean "(\w+)"/.exec(text as string)?.[1]);
  expect(meant).toEqual(['host', 'maxStreams', 'connectTimeoutMs', 'silenceMs']);
});
