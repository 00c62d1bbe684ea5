import { spawnSync } from 'node:child_process';
import { cpSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { freePort } from '@circlet/testing/free-port';
import { get, until } from './deadline.ts';
import type { Place } from './place.ts';
import { start, workspace } from './program.ts';

export const hasPrometheus = ['prometheus', 'promtool'].every((name) => spawnSync(name, ['--version']).status === 0);

export const DEPLOY = join(workspace, 'tools/deploy/prometheus');
export const RULES = readFileSync(join(DEPLOY, 'rules/circlet.yml'), 'utf8');

export interface Sample {
  readonly metric: Record<string, string>;
  readonly value: readonly [number, string];
}

export interface Prometheus extends AsyncDisposable {
  /** Returns the samples of an expression now, or at a Unix time. */
  query(expression: string, seconds?: number): Promise<readonly Sample[]>;
  /** Waits until an expression has samples. */
  untilTrue(expression: string): Promise<readonly Sample[]>;
  /** Returns the rules whose last evaluation failed. */
  brokenRules(): Promise<unknown[]>;
}

/** Returns the arguments of a Prometheus with the shipped configuration, except that it scrapes every second and has these rules. */
export function prometheusArguments(place: Place, metricsPort: number, address: string, rules: string): string[] {
  const folder = join(place.path, 'prometheus');
  cpSync(DEPLOY, folder, { recursive: true });
  const config = readFileSync(join(DEPLOY, 'prometheus.yml'), 'utf8')
    .replaceAll('127.0.0.1:9464', `127.0.0.1:${metricsPort}`)
    .replaceAll(/interval: \d+s/g, 'interval: 1s');
  writeFileSync(join(folder, 'prometheus.yml'), config);
  writeFileSync(join(folder, 'rules/circlet.yml'), rules);
  return [
    `--config.file=${folder}/prometheus.yml`,
    `--storage.tsdb.path=${folder}/data`,
    `--web.listen-address=${address}`,
  ];
}

export async function startPrometheus(place: Place, metricsPort: number, rules = RULES): Promise<Prometheus> {
  const address = `127.0.0.1:${await freePort()}`;
  const program = start('prometheus', prometheusArguments(place, metricsPort, address, rules), { cwd: place.path });
  await program.printed(/ready to receive web requests/);
  const ask = async <T>(path: string): Promise<T> => {
    const { data, error } = (await (await get(`http://${address}/api/v1/${path}`)).json()) as {
      data: T;
      error?: string;
    };
    if (error !== undefined) throw new Error(`${decodeURIComponent(path)}: ${error}`);
    return data;
  };
  const query: Prometheus['query'] = async (expression, seconds) =>
    (await ask<{ result: Sample[] }>(`query?query=${encodeURIComponent(expression)}&time=${seconds ?? ''}`)).result;
  return {
    query,
    untilTrue: (expression) =>
      until(
        expression,
        () => query(expression),
        ({ length }) => length > 0,
        300,
      ),
    async brokenRules() {
      const { groups } = await ask<{ groups: { rules: { health: string }[] }[] }>('rules');
      return groups.flatMap((group) => group.rules.filter(({ health }) => health === 'err'));
    },
    [Symbol.asyncDispose]: () => program[Symbol.asyncDispose](),
  };
}
