// @ts-check
// This is the executor of every command's target, such as `coordinator:launch`. It runs `circlet COMMAND` and waits for it.
const { spawn } = require('node:child_process');
const { once } = require('node:events');
const { join, relative } = require('node:path');

const USAGE_ERROR = 2;

/**
 * @param {Record<string, unknown> & { __unparsed__: string[] }} options
 * @param {import('@nx/devkit').ExecutorContext} context
 */
async function runCommand(options, context) {
  const { root, target, configurationName } = context;
  const command = target?.executor?.replace(/^.*:/, '') ?? '';
  // Nx ignores an unknown configuration, and `launch` would then train the default recipe.
  const requested = process.env['CIRCLET_NX_CONFIGURATION'];
  if (requested && configurationName === undefined) {
    const names = Object.keys(target?.configurations ?? {});
    const remedy =
      names.length === 0 ? 'Leave it out.' : `Choose one of ${names.join(', ')}, or pass --recipe=${requested}.`;
    throw new Error(`The target ${command} has no configuration '${requested}'. ${remedy}`);
  }
  const configured = { ...target?.options, ...target?.configurations?.[configurationName ?? ''] };
  const args = [
    // A flag on the command line replaces the configured one.
    ...Object.keys(configured).flatMap((key) => (options[key] === configured[key] ? flagsOf(key, options[key]) : [])),
    ...withoutArgsOption(asTyped(options.__unparsed__, JSON.parse(process.env['CIRCLET_NX_WORDS'] ?? '[]'), command)),
    ...words([options['args'] ?? []].flat().join(' ')),
  ];
  const child = spawn(process.execPath, [join(root, 'packages/circlet/bin/circlet.js'), command, ...args], {
    cwd: root,
    stdio: 'inherit',
    env: { ...process.env, CIRCLET_CALLED_AS: 'nx' },
  });
  // The terminal sends these to the program too. This process must outlive it, or Nx would stop waiting.
  for (const signal of ['SIGINT', 'SIGHUP']) process.on(signal, () => undefined);
  // Windows has no SIGTERM, so there the program watches for the exit of Nx.
  if (process.platform !== 'win32') onTermination(() => child.kill('SIGTERM'));
  const [code] = await once(child, 'exit');
  // npx records where it was called, and may then change the folder.
  const typedIn = process.env['npm_command'] === 'exec' ? (process.env['INIT_CWD'] ?? context.cwd) : context.cwd;
  if (code === USAGE_ERROR && relative(root, typedIn) !== '') {
    console.error(
      `Nx starts relative paths at ${root}, not at ${typedIn}. Write them from there, or as absolute paths.`,
    );
  }
  return { success: code === 0 };
}

/**
 * Puts back, in their places, the program's flags that Nx has kept for itself. It keeps all that begin like its own
 * `--batch`, and all that stand before a `--`.
 *
 * @param {string[]} forwarded The words that Nx has passed on.
 * @param {string[]} typed All words of Nx's command line.
 * @param {string} command
 */
function asTyped(forwarded, typed, command) {
  const { properties } = require(`./executors/${command}.json`);
  const isKept = (/** @type {string} */ word, /** @type {number} */ at) => {
    const [, name = ''] = /^--([^=]+)/.exec(word) ?? [];
    // Nx's own `--batch` has no number.
    if (name === 'batch') return /^(?:--batch=)?\d/.test(word === '--batch' ? (typed[at + 1] ?? '') : word);
    return name.startsWith('batch') || (at < typed.indexOf('--') && Object.hasOwn(properties, name));
  };
  const [args, left] = [/** @type {string[]} */ ([]), [...forwarded]];
  for (let at = 0; at < typed.length; at++) {
    const word = typed[at];
    if (word === left[0]) args.push(...left.splice(0, 1));
    else if (isKept(word, at)) {
      args.push(word);
      const hasValue = !word.includes('=') && !/^--/.test(typed[at + 1] ?? '--');
      if (hasValue && typed[at + 1] !== left[0]) args.push(typed[++at]);
    }
  }
  return [...args, ...left];
}

/**
 * Calls back when Nx terminates the task, or is killed. Nx signals only the leaves of the process tree, and a parent once
 * its children have exited. The program would thus be the last to know, so an idle leaf receives the signal for it.
 *
 * @param {() => void} callback
 */
function onTermination(callback) {
  // `cat` exits with this process, which holds its input. It has a process group of its own, so Ctrl-C misses it.
  spawn('cat', { stdio: ['pipe', 'ignore', 'ignore'], detached: true }).on('exit', callback);
  for (const event of ['SIGTERM', 'SIGUSR1', 'SIGUSR2', 'disconnect']) process.on(event, callback);
}

/**
 * @param {string} key An option of the target, as `batch-size` or `batchSize`.
 * @param {unknown} values
 */
function flagsOf(key, values) {
  const flag = `--${key.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`)}`;
  return [values].flat().flatMap((value) => (value === false ? [] : value === true ? flag : `${flag}=${value}`));
}

/**
 * Removes `--args`, which holds further flags as it does for `nx:run-commands`.
 *
 * @param {string[]} args
 */
function withoutArgsOption(args) {
  return args.filter((arg, at) => !/^--args(?:=|$)/.test(arg) && args[at - 1] !== '--args');
}

/**
 * Splits a text at the spaces that are outside quotes.
 *
 * @param {string} text
 */
function words(text) {
  return (text.match(/(?:"[^"]*"|'[^']*'|\S)+/g) ?? []).map((word) => word.replace(/(["'])(.*?)\1/g, '$2'));
}

module.exports = runCommand;
