import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { until } from '../e2e/support/deadline.ts';
import { type Place, temporaryPlace } from '../e2e/support/place.ts';
import { kill, workspace } from '../e2e/support/program.ts';
import { endlessRun, expectProven, expectSavedOnStop, firstStepOf, trainsAgain } from './support/attempts.ts';
import { type Nodes, twoNodes, untilIdle, whyNot } from './support/nodes.ts';

type Slurm = (...command: string[]) => Promise<string>;

/** Starts a cluster of both nodes, each with one make-believe GPU, and returns a function that runs a Slurm command. */
async function startSlurm(place: Place, { a, b }: Nodes): Promise<Slurm> {
  const folder = join(place.path, 'slurm');
  mkdirSync(folder);
  const settings = `ClusterName=test
SlurmctldHost=${a.name}(${a.address})
SlurmUser=root
AuthInfo=socket=${folder}/munge.sock
StateSaveLocation=${folder}/state
SlurmdSpoolDir=${folder}/spool-%n
SlurmctldPidFile=${folder}/slurmctld.pid
SlurmdPidFile=${folder}/slurmd-%n.pid
ProctrackType=proctrack/linuxproc
TaskPlugin=task/none
MpiDefault=none
SelectType=select/cons_tres
SelectTypeParameters=CR_CPU
SlurmdParameters=config_overrides
ReturnToService=2
MessageTimeout=60
GresTypes=gpu
NodeName=${a.name} NodeAddr=${a.address} CPUs=2 Gres=gpu:1
NodeName=${b.name} NodeAddr=${b.address} CPUs=2 Gres=gpu:1
PartitionName=all Nodes=ALL Default=YES MaxTime=INFINITE State=UP
`;
  writeFileSync(join(folder, 'slurm.conf'), settings);
  writeFileSync(join(folder, 'cgroup.conf'), 'CgroupPlugin=cgroup/v1\n');
  writeFileSync(join(folder, 'gres.conf'), 'Name=gpu File=/dev/null\n');
  const env = { SLURM_CONF: join(folder, 'slurm.conf') };
  await a.run(['mungekey', '-c', '-k', `${folder}/munge.key`]);
  const files = ['key', 'pid', 'log', 'seed'].map((name) => `--${name}-file=${folder}/munge.${name}`);
  a.start(['munged', '-F', '-f', `--socket=${folder}/munge.sock`, ...files]);
  await until('munged', () => existsSync(`${folder}/munge.sock`), Boolean);
  await a.start(['slurmctld', '-D'], env).printed(/Running as primary controller/);
  [a, b].forEach((node) => node.start(['slurmd', '-D'], env));
  const slurm: Slurm = async (...command) => (await a.run(command, env)).trim();
  await until(
    'two idle nodes',
    () => slurm('sinfo', '-h', '-o', '%D %t'),
    (state) => state === '2 idle',
    500,
  );
  return slurm;
}

it('trains on two Slurm nodes without a shared disk, through a cancel, a time limit and a killed coordinator', async ({
  skip,
  onTestFailed,
}) => {
  const reason = whyNot('slurmctld', 'slurmd', 'sbatch', 'munged');
  skip(reason !== '', reason);
  using place = temporaryPlace();
  await using nodes = await twoNodes(place);
  const slurm = await startSlurm(place, nodes);
  const logFile = join(place.path, 'slurm.out');
  let log = '';
  using _keepLog = { [Symbol.dispose]: () => void (log = existsSync(logFile) ? readFileSync(logFile, 'utf8') : '') };
  onTestFailed(() => void process.stderr.write(log.replaceAll(/^.*"event":"step"\}\n/gm, '').slice(-8_000)));
  const args = endlessRun(place);
  const script = join(workspace, 'tools/deploy/slurm/train.sbatch');
  const submit = (options: string[], ...more: string[]): Promise<string> =>
    slurm('sbatch', '--parsable', '--gpus-per-node=1', `--output=${logFile}`, ...options, script, ...args, ...more);
  const untilQueue = (states: string): Promise<string> =>
    until(
      `the queue to be '${states}'`,
      () => slurm('squeue', '-h', '-o', '%T'),
      (now) => now === states,
      500,
    );
  // The first job runs on hostb alone, so the run folder is never on the node of task 0 afterwards.
  const folder = 'disk-1/job';

  const alone = await submit(['--nodes=1', '--nodelist=hostb'], '--workers=1');
  await trainsAgain(place, folder, 1);
  await slurm('scancel', alone);
  await untilQueue('');
  expectSavedOnStop(place, folder, 1);

  const cancelled = await submit([]);
  await trainsAgain(place, folder, 2);
  await slurm('scancel', cancelled);
  await untilQueue('');
  await untilIdle(nodes);
  const savedStep = expectSavedOnStop(place, folder, 2);

  const job = await submit([]);
  await trainsAgain(place, folder, 3);
  nodes.b.processes(/^\S*node \S*coordinator\S* launch/).forEach(({ pid }) => kill(pid));
  await trainsAgain(place, folder, 4);

  // With a limit that is nearer than the script's --signal asks for, Slurm sends the signal at its next check.
  await slurm('scontrol', 'update', `JobId=${job}`, 'TimeLimit=2');
  await untilQueue('PENDING');
  expectSavedOnStop(place, folder, 3);
  expect(firstStepOf(place, folder)).toBe(savedStep);
  await slurm('scontrol', 'update', `JobId=${job}`, 'TimeLimit=60', 'StartTime=now');
  await trainsAgain(place, folder, 5);
  await slurm('scancel', job);
  await untilQueue('');
  const steps = expectSavedOnStop(place, folder, 4) + 2;

  await submit(['--wait'], `--steps=${steps}`);
  expect(await expectProven(place, folder, steps)).toEqual([1, 2, 2, 2, 2, 2]);
  expect(JSON.parse(readFileSync(join(place.path, folder, 'run.json'), 'utf8'))).toMatchObject({
    security: 'encrypted',
  });
  expect(readdirSync(nodes.a.disk)).toEqual([]);
  await untilIdle(nodes);
});
