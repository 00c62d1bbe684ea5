import type { IncomingMessage, ServerResponse } from 'node:http';
import { registryPage } from '@circlet/common/http';
import { Gauge, Registry } from 'prom-client';
import { expect, it } from 'vitest';
import { serveRun } from '../src/cluster/job/endpoints.ts';

it("serves the registry's text, and yields to the event loop while it does", async () => {
  const registry = new Registry();
  registry.setDefaultLabels({ run: 'a "run"' });
  const numMetrics = 100;
  for (let index = 0; index < numMetrics; index++) {
    const gauge = new Gauge({ name: `g${index}`, help: 'some', labelNames: ['of'], registers: [registry] });
    gauge.set({ of: 'all' }, index);
  }
  let numTurns = 0;
  let isOver = false;
  const turn = (): void => {
    numTurns++;
    if (!isOver) setImmediate(turn);
  };
  setImmediate(turn);
  const text = await new Promise<string>((resolve) => {
    const response = { writeHead: () => response, end: resolve };
    registryPage(registry)({ method: 'GET' } as IncomingMessage, response as unknown as ServerResponse);
  });
  isOver = true;
  expect(text).toBe(await registry.metrics());
  expect(numTurns).toBeGreaterThan(numMetrics / 10);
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
