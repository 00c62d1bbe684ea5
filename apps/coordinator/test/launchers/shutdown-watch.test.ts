import { EventEmitter } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { watchForShutdown } from '../../src/cluster/launchers/ssh/shutdown-watch.ts';

/** These are the answers of `systemctl`. */
const SYSTEMCTL = {
  running: 'echo running',
  degraded: 'echo degraded; exit 1',
  stopping: 'echo stopping; exit 1',
  'without D-Bus': 'echo "Failed to connect to bus: No such file or directory" >&2; exit 1',
  offline: 'echo offline; exit 1',
  'ending this login': '[ "$*" = "is-active session-7.scope" ] && echo deactivating || echo running',
  'always killed': 'kill -HUP $$',
  'killed once, and then running': 'if [ -e "$0.$1" ]; then echo running; else : >"$0.$1"; kill -HUP $$; fi',
  'killed once, and then stopping': 'if [ -e "$0.$1" ]; then echo stopping; else : >"$0.$1"; exit 143; fi',
  missing: null,
};

it.each([
  [['SIGTERM'], 'running', false],
  [['SIGTERM'], 'degraded', false],
  [['SIGTERM'], 'missing', false],
  [['SIGTERM'], 'stopping', true],
  [['SIGTERM', 'SIGHUP'], 'without D-Bus', true],
  [['SIGHUP', 'SIGTERM'], 'without D-Bus', true],
  [['SIGTERM'], 'without D-Bus', false],
  [['SIGTERM', 'SIGHUP'], 'ending this login', true],
  [['SIGHUP', 'SIGTERM'], 'running', false],
  [['SIGTERM', 'SIGHUP'], 'degraded', false],
  [['SIGTERM', 'SIGHUP'], 'offline', false],
  [['SIGTERM', 'SIGHUP'], 'missing', false],
  [['SIGTERM', 'SIGHUP'], 'always killed', false],
  [['SIGTERM', 'SIGHUP'], 'killed once, and then running', false],
  [['SIGTERM'], 'killed once, and then stopping', true],
  [['SIGINT', 'SIGTERM'], 'stopping', false],
] as const)('tells whether %j is a shutdown while systemd is %s', async (signals, state, expected) => {
  const folder = mkdtempSync(join(tmpdir(), 'circlet-systemd-'));
  const script = SYSTEMCTL[state];
  if (script !== null) writeFileSync(join(folder, 'systemctl'), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
  vi.stubEnv('PATH', folder).stubEnv('XDG_SESSION_ID', '7');
  // With a frozen clock, a busy machine cannot separate the signals.
  vi.useFakeTimers({ toFake: ['performance'] });
  onTestFinished(() => {
    vi.useRealTimers().unstubAllEnvs();
    rmSync(folder, { recursive: true });
  });
  const emitter = new EventEmitter();
  using watch = watchForShutdown(emitter as NodeJS.Process, /* sameKillMs */ 1);
  signals.forEach((signal) => emitter.emit(signal, signal));
  expect(await watch.isShutdown()).toBe(expected);
});
