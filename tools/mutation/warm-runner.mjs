// Stryker's runner for Vitest starts a new thread for each fault, and loading the modules takes most of its time. This plugin
// keeps the thread, in projects whose test files share their modules anyway (`isolate: false`).
import { ThreadsPoolWorker } from 'vitest/node';

const { strykerPlugins: originals } = await import(process.env.CIRCLET_STRYKER_RUNNER);
const [{ factory: createOriginal }] = originals;

/** Vitest's workers are made for one run each, but all share this thread until it is dropped. */
let thread;

async function dropThread() {
  await thread?.stop();
  thread = undefined;
}

function createPoolWorker(options) {
  const listeners = new Set();
  return {
    name: 'warm',
    async start() {
      if (thread === undefined) await (thread = new ThreadsPoolWorker(options)).start();
    },
    on(event, listener) {
      if (event === 'message') listeners.add(listener);
      thread.on(event, listener);
    },
    off: (event, listener) => thread?.off(event, listener),
    send(message) {
      if (message.type !== 'stop') return thread.send(message);
      queueMicrotask(() => listeners.forEach((tell) => tell({ type: 'stopped', __vitest_worker_response__: true })));
    },
    stop: async () => ['message', 'error', 'exit'].forEach((event) => thread?.thread.removeAllListeners(event)),
    deserialize: (data) => data,
  };
}

function createRunner(injector) {
  const runner = createOriginal(injector);
  const [init, runTests] = [runner.init.bind(runner), runner.mutantRun.bind(runner)];
  // Stryker looks only at tests, and a file that the fault keeps from loading has none.
  const mutantRun = async (options) => {
    const result = await runTests(options);
    const error = runner.ctx.state.getFiles().find((file) => file.result?.errors?.length > 0)?.result.errors[0];
    if (result.status !== 'survived' || error === undefined) return result;
    return { ...result, status: 'killed', killedBy: [], failureMessage: error.message };
  };
  runner.init = async () => {
    await init();
    for (const { config } of runner.ctx.projects.filter((project) => !project.config.isolate)) {
      Object.assign(config, { pool: 'warm', poolRunner: { name: 'warm', createPoolWorker } });
      config.setupFiles.unshift(new URL('clear-fault.mjs', import.meta.url).pathname);
    }
  };
  runner.mutantRun = async (options) => {
    // A fault in a constant must be there when its module loads. Stryker forgets that if it is given test files.
    const isStatic = options.testFilter?.some((id) => id.includes('#')) !== true;
    if (isStatic || options.reloadEnvironment) await dropThread();
    const isWarm = thread !== undefined;
    const result = await mutantRun(isStatic ? { ...options, mutantActivation: 'static' } : options);
    if (!isWarm || result.status === 'survived') return result;
    // An earlier fault may have left state behind. So a test counts only if it passes in this thread without the fault.
    const control = { ...options, activeMutant: { id: 'none' }, testFilter: result.killedBy };
    if (result.status === 'killed' && (await mutantRun(control)).status === 'survived') return result;
    await dropThread();
    return await mutantRun(options);
  };
  return runner;
}
createRunner.inject = createOriginal.inject;

export const strykerPlugins = [{ kind: 'TestRunner', name: 'warm', factory: createRunner }];
