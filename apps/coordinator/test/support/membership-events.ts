// Makes the membership's input: its settings, and events from the short words of a scenario.
import type { ControlBodies } from '@circlet/protocol';
import type { MembershipSettings } from '../../src/cluster/membership/settings.ts';
import type { MembershipEvent, MembershipState, WorkerMessage } from '../../src/cluster/membership/state.ts';

export function settingsOf(numWorkers: number): MembershipSettings {
  return {
    numWorkers,
    minWorkers: 1,
    maxWorkers: 8,
    dwellMs: 10_000,
    waitMs: 60_000,
    hasShardedHead: false,
    restartsWorkers: true,
    circletVersion: '1.0.0',
    job: 'job',
    recipe: 'name: test',
    runDirectory: 'runs/1',
    coordinatorWaitMs: 60_000,
    resumePath: '',
    numMicroBatches: 8,
    trace: false,
    silenceMs: 30_000,
    buildingSilenceMs: 300_000,
  };
}

/** What workers say until they train: each is named as in `a` or, with a slot, `a@0`. */
export function untilTraining(
  names: readonly string[],
  nowMs: number,
  { generation }: MembershipState,
): MembershipEvent[] {
  const workers = names.map((name) => name.split('@') as [string, string?]);
  return [
    ...workers.map(([id, slot = '-1']) => eventOf('join', [id, `slot=${slot}`], nowMs, generation)),
    ...workers.map(([id]) => eventOf('available', [id], nowMs, generation)),
    ...workers.map(([id]) => eventOf('ready', [id], nowMs, generation + 1)),
  ];
}

export function eventOf(verb: string, words: readonly string[], nowMs: number, current: number): MembershipEvent {
  const [id = '', ...rest] = words;
  const message = (content: WorkerMessage): MembershipEvent => ({ kind: 'message', id, nowMs, message: content });
  const named = namedWords(rest);
  const generation = Number(named['generation'] ?? current);
  switch (verb) {
    case 'join': {
      const { slot = '-1', version = '1.0.0', pid = `${100 + Number(id.replace(/\D/g, ''))}` } = named;
      const host = `host-${id.replace(/\d/g, '')}`;
      const instance = named['instance'] ?? id;
      return message({
        kind: 'join',
        body: {
          circletVersion: version,
          ...(named['code'] && { codeHash: named['code'] }),
          host,
          pid: Number(pid),
          slot: Number(slot),
          instance,
        },
      });
    }
    case 'available': {
      // `available a` comes from no generation; `available a at=7/8`: after 7 steps and 8 batches of the last one;
      // `available a arithmetic=caches:32K,threads:1`: in the deterministic mode.
      const [steps, batches] = named['at']?.split('/') ?? [];
      const refused = (named['refused'] ?? '').split(',').filter((batch) => batch !== '');
      return message({
        kind: 'available',
        body: {
          generation: steps === undefined ? 0 : generation,
          hasState: steps !== undefined,
          step: Number(steps ?? 0),
          batches: Number(batches ?? steps ?? 0),
          refused: refused.map((batch) => ({
            step: Number(batch),
            batch: Number(batch),
            loss: NaN,
            gradientNorm: NaN,
          })),
          endpoints: [named['endpoint'] ?? `at-${id}`],
          arithmetic: (named['arithmetic'] ?? '')
            .split(',')
            .flatMap((fact) => (fact === '' ? [] : [`${fact.replace(':', ': ')}`])),
          metricsAddress: '',
        },
      });
    }
    case 'back': {
      const [batches = '0'] = named['at']?.split('/').toReversed() ?? [];
      return message({ kind: 'comeBack', body: { job: 'job', generation, batches: Number(batches), refused: [] } });
    }
    case 'ready': {
      const { plan = 'p', data = 'd', at = '0' } = named;
      const [steps = '0', batches = steps] = at.split('/');
      const where = { firstStep: Number(steps), firstBatch: Number(batches), generation };
      // `ready a copy=x images=h role=reference image=1.png`: its copy, the reference's hash, and the first differing image.
      const { copy, images: hash = 'h', role, image: differingImage = '' } = named;
      const check = copy && {
        data: { copy, hash, differingImage, isReference: role === 'reference', differs: role === 'odd' },
      };
      return message({
        kind: 'ready',
        body: { ...emptyReady, ...where, ...check, planHash: plan, dataFingerprint: data },
      });
    }
    case 'suspect': {
      const [rank = '-1', ...reason] = rest.filter((word) => !word.includes('='));
      return message({ kind: 'suspect', body: { generation, rank: Number(rank), reason: reason.join(' ') } });
    }
    case 'leaving':
      return message({ kind: 'leaving', body: { reason: rest.join(' ') } });
    case 'progress':
      return message({ kind: 'progress', body: { ...emptyProgress, step: Number(rest[0]) } });
    case 'settled':
      return message({ kind: 'settled', body: { batches: Number(rest[0]), generation } });
    case 'mirror':
      return message({
        kind: 'fileRequest',
        body: { id: 1, operation: 'mirror', isCheckpoint: true, step: Number(rest[0]) },
      });
    case 'saved':
      return message({
        kind: 'checkpointSaved',
        body: {
          step: Number(rest[0]),
          path: `runs/1/checkpoints/${rest[0]}`,
          ...(rest[1] && { seconds: Number(rest[1]) }),
        },
      });
    case 'missed': {
      const [step = '', how = '', ...reason] = rest;
      const body = { step: Number(step), hasFailed: how === 'failed', reason: reason.join(' ') };
      return message({ kind: 'checkpointMissed', body });
    }
    case 'beat':
      return message({ kind: 'heartbeat', body: { step: 0, phase: rest.join(' '), residentBytes: 0, shareDone: 0 } });
    case 'failed': {
      const [code = '', ...text] = rest;
      const userError = code.startsWith('CIRCLET_DATA');
      return message({ kind: 'failed', body: { code, message: text.join(' '), step: 0, userError } });
    }
    case 'finished': {
      const { model = '', complete = 'yes', skipped = '' } = named;
      const skippedImages = skipped.split(',').filter((image) => image !== '');
      const body = { step: 10, modelPath: model, trainSeconds: 1, complete: complete === 'yes', skippedImages };
      return message({ kind: 'finished', body });
    }
    case 'say':
      // `say a note`: a message whose content the membership does not read.
      return message({ kind: rest[0], body: {} } as WorkerMessage);
    case 'exit': {
      // What the worker has printed follows a bar.
      const [how = '', ...lastLines] = rest.join(' ').split(' | ');
      return { kind: 'exited', slot: Number(id), how, lastLines, nowMs };
    }
    case 'gone':
    case 'cut':
      return { kind: 'disconnected', id, nowMs };
    case 'takeover': {
      // `takeover a@0 b@1`: processes that are there.
      const alive = words.map((name) => Number(name.split('@')[1]));
      return { kind: 'takenOver', alive, nowMs };
    }
    case 'standstill':
      // `standstill 1 rank 0 waits …`: of generation 1.
      return { kind: 'standstill', generation: Number(id), late: null, reason: rest.join(' '), nowMs };
    case 'late': {
      // `late 1 in the input pipeline …`: rank 1 holds the others up. `late all …`: every worker is stuck.
      return {
        kind: 'standstill',
        generation: current,
        late: id === 'all' ? id : Number(id),
        reason: rest.join(' '),
        nowMs,
      };
    }
    case 'stop':
      return { kind: 'stop', reason: words.join(' '), nowMs };
    case 'tick':
      // `tick 1`: the task of slot 1 is gone.
      return { kind: 'tick', lostSlots: words.map(Number), nowMs };
    default:
      throw new Error(`no scenario event is called ${verb}`);
  }
}

export function namedWords(words: readonly string[]): Record<string, string | undefined> {
  return Object.fromEntries(
    words.filter((word) => word.includes('=')).map((word) => word.split('=') as [string, string]),
  );
}

export const emptyReady: ControlBodies['ready'] = {
  planHash: '',
  dataFingerprint: '',
  engine: '',
  metricsAddress: '',
  stepsPerEpoch: 5,
  totalSteps: 10,
  firstStep: 0,
  numClasses: 100,
  numImages: 4,
  numParameters: 1,
  notes: [],
  firstBatch: 0,
  generation: 1,
};

export const emptyProgress: ControlBodies['progress'] = {
  step: 0,
  epoch: 0,
  loss: 0,
  learningRate: 0,
  gradientNorm: 0,
  images: 0,
  seconds: [],
  meanPositive: 0,
  meanNegative: 0,
  positiveQuantiles: [],
  negativeQuantiles: [],
  batch: 0,
};
