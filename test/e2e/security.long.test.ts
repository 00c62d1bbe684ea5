import { existsSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { decodeJoinToken, encodeJoinToken, newKeyPair } from '@circlet/security';
import { describe, expect, it } from 'vitest';
import { Dealer, Push } from 'zeromq';
import { get, getText, until } from './support/deadline.ts';
import { type Place, temporaryPlace } from './support/place.ts';
import { type RunningProgram, untilAllGone, worker } from './support/program.ts';
import { ENDLESS } from './support/recipe.ts';
import { coordinatorFlagOf, launch, originOf, serve, stop, workerMetricsUrl, workersOf } from './support/runs.ts';

// Whole runs, with strangers at the coordinator's door and somebody who reads everything that is left behind.

const BEARER = 'a-bearer-token-of-this-test-0123';

/** Every text that a reader of logs, files and process lists gets to see, with a name for each. */
function leftToRead(place: Place, programs: readonly RunningProgram[], secretFiles: readonly string[]) {
  const files = place
    .files()
    .filter((file) => statSync(join(place.path, file)).isFile() && !secretFiles.includes(file))
    .map((file) => [file, readFileSync(join(place.path, file), 'latin1')] as const);
  return [...files, ...programs.map(({ output }, index) => [`output of program ${index}`, output] as const)];
}

/** A key in any of the forms in which programs write bytes. */
function formsOf(secret: string): string[] {
  return [secret, ...(['hex', 'base64', 'base64url'] as const).map((form) => Buffer.from(secret).toString(form))];
}

function metric(text: string, reason: string): number {
  return Number(new RegExp(`^circlet_strangers_total\\{.*reason="${reason}".*\\} (\\d+)`, 'm').exec(text)?.[1] ?? 0);
}

describe('a run between hosts', () => {
  it('keeps training despite unauthorized peers, counts them, and leaks no secret', async () => {
    using place = temporaryPlace();
    const recipe = place.recipe({ steps: ENDLESS });
    const tokenFile = join(place.path, 'join.token');
    writeFileSync(join(place.path, 'bearer'), `${BEARER}\n`, { mode: 0o600 });
    const access = ['--security=encrypted', `--token-file=${tokenFile}`, '--metrics-token-file=bearer'];
    await using coordinator = serve(place, ['--workers=2', `--recipe=${recipe}`, '--trace', ...access]);
    const address = (await coordinatorFlagOf(coordinator)).replace('--coordinator=', '');
    await coordinator.printed(/--token-file=\S+join\.token/);
    const page = `${await originOf(coordinator)}/metrics`;
    expect(statSync(tokenFile).mode & 0o777).toBe(0o600);
    const text = readFileSync(tokenFile, 'utf8').trim();
    const token = decodeJoinToken(text);

    // Of nobody, of another job, and of one who knows the coordinator's public key alone.
    await using withoutToken = worker(['join', `--coordinator=${address}`], { cwd: place.path });
    const self = encodeJoinToken({ ...token, joinKeys: newKeyPair() });
    const other = encodeJoinToken({ ...token, coordinatorKey: newKeyPair().publicKey, joinKeys: newKeyPair() });
    const joining = ['join', `--coordinator=${address}`, '--threads=1'];
    await using withOwnKeys = worker(joining, { cwd: place.path, env: { CIRCLET_TOKEN: self } });
    await using ofAnotherJob = worker(joining, { cwd: place.path, env: { CIRCLET_TOKEN: other } });
    const refused = await Promise.all([withoutToken.ended, withOwnKeys.ended, ofAnotherJob.ended]);
    // Only the second gets an answer. A connection that merely closes proves no mistake.
    expect(refused.map(({ code }) => code)).toEqual([1, 2, 1]);
    for (const { stderr } of refused) expect(stderr).toMatch(/token/);
    expect(new Set(refused.map(({ stderr }) => stderr)).size, 'each is told its own reason').toBe(3);

    await using first = worker([...joining, `--token-file=${tokenFile}`], { cwd: place.path });
    await using second = worker(joining, { cwd: place.path, env: { CIRCLET_TOKEN: text } });
    await coordinator.logged({ event: 'checkpoint saved' });
    const noise = new Dealer({ linger: 0, immediate: true, reconnectInterval: -1 });
    noise.connect(address);
    const commands = [coordinator, first, second]
      .flatMap((program) => program.processes())
      .map(({ command }) => command);
    const status = async (authorization: string): Promise<number> => (await get(page, { authorization })).status;
    expect(await status('Bearer of-bad-news')).toBe(401);
    const metrics = await until(
      'the worker without a token and the plain socket to be counted',
      () => getText(page, { authorization: `Bearer ${BEARER}` }),
      (text) => metric(text, 'no-keys') > 1,
      250,
    );
    expect(metric(metrics, 'unknown-key')).toBeGreaterThan(0);
    expect(metric(metrics, 'http')).toBe(1);

    coordinator.child.kill('SIGTERM');
    const ends = await Promise.all([coordinator.ended, first.ended, second.ended]);
    noise.close();
    expect(ends.map(({ code }) => code)).toEqual([0, 0, 0]);
    expect(existsSync(tokenFile)).toBe(false);
    const reasons = place.events('runs/latest').flatMap(({ event, reason }) => (event === 'stranger' ? [reason] : []));
    expect(reasons).toEqual(expect.arrayContaining(['no-keys', 'unknown-key', 'http']));

    const { secretKey } = token.joinKeys;
    expect(commands.length).toBeGreaterThan(2);
    const read = [
      ['process list', commands.join('\n')] as const,
      ...leftToRead(place, [coordinator, first, second], ['bearer']),
    ];
    for (const file of ['events.jsonl', 'trace.json', '.safetensors', 'recipe.yaml']) {
      expect(
        read.some(([name]) => name.endsWith(file)),
        file,
      ).toBe(true);
    }
    for (const [name, content] of read) {
      for (const secret of [text, secretKey, BEARER].flatMap(formsOf)) {
        expect(content.includes(secret), `a secret in ${name}`).toBe(false);
      }
      expect(/circlet1-/.test(content), `a join token in ${name}`).toBe(false);
    }
  });
});

describe('a run on one host', () => {
  it('keeps its tokens private, and keeps training despite unauthorized local peers', async () => {
    using place = temporaryPlace();
    const recipe = place.recipe({ steps: ENDLESS });
    await using program = launch(place, [`--recipe=${recipe}`, '--workers=2']);
    await program.logged({ event: 'checkpoint saved' });
    await until('runs/latest', () => place.events('runs/latest').length, Boolean);
    const workers = workersOf(program);
    const tokens = workers.map(
      ({ pid }) => /CIRCLET_TOKEN=(\S+?)\0/.exec(readFileSync(`/proc/${pid}/environ`, 'latin1'))?.[1],
    );
    expect(tokens.map((token) => decodeJoinToken(token ?? '').mode)).toEqual(['authenticated', 'authenticated']);
    // Of the decoding processes, which have nothing to join, none has it.
    const others = program.processes().filter(({ pid }) => !workers.some((own) => own.pid === pid));
    for (const { pid, command } of others) {
      expect(readFileSync(`/proc/${pid}/environ`, 'latin1').includes('circlet1-'), command).toBe(false);
    }
    const commands = program.processes().map(({ command }) => command);
    expect(commands.join()).not.toContain('circlet1-');

    // Up to here there was nobody but its own.
    expect(place.events('runs/latest').filter(({ event }) => event === 'stranger')).toEqual([]);
    // Another user of this host finds the workers' sockets in a list that all can read.
    const listed = readFileSync('/proc/net/unix', 'latin1').matchAll(/@(circlet-(\d+)-\S+-(?:bulk|urgent))$/gm);
    const own = [...listed].filter(([, , pid]) => workers.some((worker) => worker.pid === Number(pid)));
    expect(own.length).toBeGreaterThanOrEqual(8);
    const strangers = own.map(([, name]) => {
      const socket = new Push({ linger: 0, immediate: true, reconnectInterval: -1 });
      socket.connect(`ipc://@${name}`);
      return socket;
    });
    for (const rank of [0, 1]) {
      const url = workerMetricsUrl(place, 'runs/latest', rank);
      const isCounted = (text: string): boolean =>
        /^circlet_worker_strangers_total\{.*reason="no-keys".*\} [1-9]/m.test(text);
      await until(`rank ${rank} to count an unauthorized peer`, () => getText(url), isCounted, 250);
    }
    strangers.forEach((socket) => socket.close());

    await stop(program);
    const warnings = program.log.filter(({ event }) => event === 'warning').map(({ text }) => text);
    for (const rank of [0, 1])
      expect(warnings).toContainEqual(expect.stringMatching(new RegExp(`rank ${rank}\\b.*key`)));
    await untilAllGone(program);
    for (const [name, content] of leftToRead(place, [program], [])) {
      expect(/circlet1-/.test(content), `a join token in ${name}`).toBe(false);
    }
    const run = JSON.parse(readFileSync(join(place.path, 'runs/latest/run.json'), 'utf8')) as { security: string };
    expect(run.security).toBe('authenticated');
  });
});
