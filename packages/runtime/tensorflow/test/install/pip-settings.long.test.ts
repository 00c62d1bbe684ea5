import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { devNull, tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterAll, expect, it } from 'vitest';
import { pipSettings } from '../../src/install/pip-settings.ts';

const home = mkdtempSync(join(tmpdir(), 'circlet-test-'));
afterAll(() => rmSync(home, { recursive: true }));

const FILES = {
  'system/pip/pip.conf': '[global]\nclient-cert = /system\nproxy = system\n[download]\nretries = 1',
  '.pip/pip.conf': '[global]\nindex-url = https://legacy/simple\ncert = /legacy',
  '.config/pip/pip.conf':
    '; A comment.\r\n[global]\r\n  Index_URL: https://user/simple?a=b\r\n  retries = 2\r\n  proxy = user\r\n  find-links =\r\n    cert:/continued\r\n[install]\r\ncert = /install',
  'named.conf': '[global]\nindex-url = https://named/simple\ncert = /named\nproxy = named',
};
for (const [name, text] of Object.entries(FILES)) {
  mkdirSync(dirname(join(home, name)), { recursive: true });
  writeFileSync(join(home, name), text);
}

const OPTIONS = ['index-url', 'cert', 'client-cert', 'proxy', 'retries'];
/** Prints the options that `pip download` would use. It connects to nothing. */
const ASK_PIP = `import json, sys
from pip._internal.commands import create_command
options, _ = create_command('download').parse_args([])
print(json.dumps([getattr(options, name.replace('-', '_')) for name in sys.argv[1:]]))`;

it.each([
  {},
  { PIP_CONFIG_FILE: join(home, 'named.conf') },
  { PIP_CERT: '/variable', PIP_RETRIES: '7', PIP_PROXY: '' },
])('reads the same settings as pip with %j', (variables) => {
  const env = { PATH: process.env['PATH'], HOME: home, XDG_CONFIG_DIRS: join(home, 'system'), ...variables };
  const { stdout, stderr } = spawnSync('python3', ['-c', ASK_PIP, ...OPTIONS], { env, encoding: 'utf8' });
  expect(stdout, stderr).not.toBe('');
  expect(OPTIONS.map(pipSettings(env))).toEqual((JSON.parse(stdout) as unknown[]).map(String));
});

it('reads no file if PIP_CONFIG_FILE is the null device', () => {
  expect(pipSettings({ HOME: home, PIP_CONFIG_FILE: devNull })('index-url')).toBeUndefined();
});
