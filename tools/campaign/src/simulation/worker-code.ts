// A simulated worker runs the real worker's sources. They are bundled once, and each simulated process gets its own
// instance of the bundle, which is linked to that process's clock and to stand-ins for some of its imports.
import { fileURLToPath } from 'node:url';
import { compileFunction } from 'node:vm';
import type * as Worker from '@circlet/worker/simulation';
import { build, type Plugin } from 'esbuild';
import type { SimulatedProcess } from './process.ts';

export type WorkerCode = typeof Worker;

/** Replacements for some exports of the packages that the worker imports, by the package's name. */
export type StandIns = Readonly<Record<string, object>>;

export type LinkWorker = (process: SimulatedProcess, standIns: StandIns) => WorkerCode;

/** These packages are bundled with the worker, so that they get its clock and its stand-ins too. */
const BUNDLED = /^(\.|@circlet\/(worker|training|common\/internal\/waiting))/;
/** These files only measure or describe a run, or build its graphs. Their functions do nothing in the simulation. */
const OMITTED = new RegExp(
  '/(dashboard/.*|step-timing/.*|record-steps|send-totals|.*flight-record|step-timeline|heartbeat-status' +
    '|run-record|all-reduce-check|create-trainer|sketch-step)\\.ts$',
);
const OMITTED_NAME = 'omitted';

/** This stands in for any object whose work does not matter. It has every member, and each does nothing. */
export const INERT: never = new Proxy(() => undefined, {
  get: (_target, name) => (name === 'then' ? undefined : INERT),
  apply: () => INERT,
}) as never;

const bundleWorkerOnly: Plugin = {
  name: 'worker only',
  setup(bundler) {
    bundler.onResolve({ filter: /./ }, async ({ path, kind, resolveDir, pluginData }) => {
      if (pluginData === 'resolving') return undefined;
      if (!BUNDLED.test(path)) return { external: true, sideEffects: false };
      const file = (await bundler.resolve(path, { kind, resolveDir, pluginData: 'resolving' })).path;
      const isOmitted = OMITTED.test(file.replaceAll('\\', '/'));
      return { path: isOmitted ? OMITTED_NAME : file, external: isOmitted, sideEffects: false };
    });
  },
};

type Instantiate = (...values: unknown[]) => void;

let loading: Promise<LinkWorker> | undefined;

/** Returns the function that gives a simulated process its instance of the worker's code. */
export function loadWorkerCode(): Promise<LinkWorker> {
  return (loading ??= load());
}

async function load(): Promise<LinkWorker> {
  const resolveDir = fileURLToPath(new URL('.', import.meta.url));
  const { outputFiles } = await build({
    stdin: { contents: "export * from '@circlet/worker/simulation';", resolveDir },
    conditions: ['@circlet/source'],
    plugins: [bundleWorkerOnly],
    bundle: true,
    format: 'cjs',
    platform: 'node',
    target: 'node26',
    write: false,
  });
  const text = outputFiles[0]?.text ?? '';
  const packages = new Map<string, object>();
  for (const [, name = ''] of text.matchAll(/ require\("(.+?)"\)/g))
    if (name !== OMITTED_NAME) packages.set(name, { ...((await import(name)) as object) });
  const parameters = ['module', 'require', 'performance', 'setTimeout', 'clearTimeout', 'setInterval', 'clearInterval'];
  const instantiate = compileFunction(text, parameters, { filename: 'simulated-worker.js' }) as Instantiate;

  return (process, standIns) => {
    const { performance, setTimeout, setInterval, clear, promises } = timersOf(process);
    const replaced: StandIns = { ...standIns, 'node:timers/promises': promises };
    const require = (name: string): object | undefined =>
      name === OMITTED_NAME
        ? INERT
        : name in replaced
          ? { ...packages.get(name), ...replaced[name] }
          : packages.get(name);
    const module = { exports: {} };
    instantiate(module, require, performance, setTimeout, clear, setInterval, clear);
    return module.exports as WorkerCode;
  };
}

interface Timer {
  cancel(): void;
  unref(): Timer;
}

/** Returns Node's timers in a process's virtual time. */
function timersOf(process: SimulatedProcess) {
  const setTimeout = (act: () => void, delayMs: number): Timer => {
    const timer = { cancel: process.after(delayMs, act), unref: () => timer };
    return timer;
  };
  const setInterval = (act: () => void, intervalMs: number): Timer => {
    const repeat = (): void => {
      timer.cancel = process.after(intervalMs, repeat);
      act();
    };
    const timer = setTimeout(repeat, intervalMs);
    return timer;
  };
  return {
    performance: { now: () => process.nowMs },
    setTimeout,
    setInterval,
    clear: (timer?: Timer) => timer?.cancel(),
    promises: {
      setTimeout: (delayMs: number, _value: unknown, options?: { signal?: AbortSignal }) =>
        process.sleep(delayMs, options?.signal),
      setImmediate: () => Promise.resolve(),
    },
  };
}
