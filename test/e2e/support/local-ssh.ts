import { writeFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import type { Place } from './place.ts';

/** Returns a PATH whose `ssh` runs the command on this machine, and whose `systemctl` reports no shutdown. */
export function withLocalSsh({ path }: Place): string {
  writeFileSync(join(path, 'ssh'), '#!/bin/sh\nfor command; do :; done\nexec sh -c "$command"\n', { mode: 0o755 });
  writeFileSync(join(path, 'systemctl'), '#!/bin/sh\necho running\n', { mode: 0o755 });
  return `${path}${delimiter}${process.env['PATH']}`;
}
