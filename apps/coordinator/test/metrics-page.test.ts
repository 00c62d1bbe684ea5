import type { IncomingMessage, ServerResponse } from 'node:http';
import { registryPage } from '@circlet/common/http';
import { Gauge, Registry } from 'prom-client';
import { expect, it } from 'vitest';
import { serveRun } from '../src/cluster/job/endpoints.ts';

it("serves the registry's text of one moment, although its values change in every turn of the event loop", async () => {
  const registry = new Registry();
  registry.setDefaultLabels({ run: 'a "run"' });
  const gauges = Array.from(
    { length: 100 },
    (_, index) => new Gauge({ name: `g${index}`, help: 'some', registers: [registry] }),
  );
  const before = await registry.metrics();
  let next = setImmediate(function step() {
    gauges.forEach((gauge) => gauge.inc());
    next = setImmediate(step);
  });
  const text = await new Promise<string>((resolve) => {
    const response = { writeHead: () => response, end: resolve };
    registryPage(registry)({ method: 'GET' } as IncomingMessage, response as unknown as ServerResponse);
  });
  clearImmediate(next);
  expect(text).toBe(before);
});

it("reuses the previous coordinator's port, or another with a note when that is taken", async () => {
  const access = { host: '127.0.0.1', port: 0, token: null, tls: null };
  const notes: string[] = [];
  const serve = (port: number) => serveRun({}, access, () => undefined, { port, note: (text) => notes.push(text) });
  const first = await serveRun({}, access, () => undefined);
  const port = Number(new URL(first.origin).port);
  {
    await using elsewhere = await serve(port);
    expect(elsewhere.origin).not.toBe(first.origin);
    expect(notes).toEqual([expect.stringContaining(`port ${port}`)]);
  }
  await first[Symbol.asyncDispose]();
  await using again = await serve(port);
  expect(again.origin).toBe(first.origin);
  expect(notes).toHaveLength(1);
});
