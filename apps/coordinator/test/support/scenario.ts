import type { ControlBodies } from '@circlet/protocol';
import { outageWindowMs } from '../../src/cluster/membership/disconnected.ts';
import { withShardedHead } from '../../src/cluster/membership/sharded-head.ts';
import type { MembershipSettings } from '../../src/cluster/membership/settings.ts';
import {
  type Effect,
  initialState,
  isInGeneration,
  type MembershipEvent,
  type MembershipState,
  type MemberState,
  type WorkerMessage,
} from '../../src/cluster/membership/state.ts';
import { step } from '../../src/cluster/membership/step.ts';

/**
 * Runs a scenario file: blocks of commands, a line `----` and what follows from the last command, with blank lines between.
 * Lines that start with # are comments. The text is input and expectation in one: `vitest -u` rewrites it, and the diff is
 * reviewed.
 */
export function runScenario(text: string): string {
  const run = new ScenarioRun();
  const blocks = text.trim().split(/\n\n+/);
  const out = blocks.map((block) => {
    const [input = ''] = block.split('\n----');
    const commands = input.split('\n').filter((line) => !line.startsWith('#'));
    const effects = commands.map((command) => run.play(command)).at(-1) ?? null;
    if (effects === null) return input;
    return [input, '----', ...effects.map(describeEffect), describeState(run.state, run.nowMs)].join('\n');
  });
  return `${out.join('\n\n')}\n`;
}

/**
 * Plays the commands of a scenario. `eventOf` lists the events, and these commands stand for more:
 *
 *     workers 3 min=2    begins a new run
 *     started a b        all that a and b say until they train
 *     regroup a,b at=7   a and b leave their generation after 7 steps, and are ready for the next
 *     wait 5000 a b      the clock moves, and a and b are heard of then
 *     gone a             the connection ends, as with `cut a`, and a moment later it is seen whether the others end too
 *
 * `ready a,b` is the same message from both. A JSON object at the end of a line adds to the settings or to the message.
 */
export class ScenarioRun {
  state = initialState(settingsOf(2));
  nowMs = 0;
  readonly #decide: typeof step;

  constructor(decide: typeof step = step) {
    this.#decide = decide;
  }

  /** Returns the effects to show, or null for a command that only sets the scene. */
  play(command: string): Effect[] | null {
    const [line = '', json = '{}'] = command.split(/ (?=\{")/);
    const more = JSON.parse(json) as { sequence?: number };
    const [verb = '', ...words] = line.split(' ');
    const [first = '', ...rest] = words;
    switch (verb) {
      case 'workers': {
        const settings = { ...settingsOf(Number(first)), ...moreSettings(rest), ...more };
        this.state = initialState(rest.includes('sharded') ? withShardedHead(settings, Number(first)) : settings);
        return null;
      }
      case 'wait':
        this.nowMs += Number(first);
        for (const id of rest) this.play(`beat ${id} busy`);
        return null;
      case 'started':
        for (const event of untilTraining(words, this.nowMs, this.state)) this.#dispatch(event);
        return [];
      case 'regroup':
        for (const message of ['available', 'ready']) this.play([message, ...words].join(' '));
        return [];
      case 'gone': {
        this.nowMs += 1;
        const effects = this.play(`cut ${first}`) ?? [];
        this.nowMs += outageWindowMs(this.state.settings);
        return [...effects, ...(this.play('tick') ?? [])];
      }
    }
    const wordLists = /^\w+(,\w+)+$/.test(first) ? first.split(',').map((id) => [id, ...rest]) : [words];
    const events = wordLists.map((list) => eventOf(verb, list, this.nowMs, this.state.generation));
    return events.flatMap((event) => this.#dispatch(withFields(event, more)));
  }

  #dispatch(event: MembershipEvent): readonly Effect[] {
    const { state, effects } = this.#decide(this.state, event);
    this.state = state;
    return effects;
  }
}

function withFields(event: MembershipEvent, { sequence, ...fields }: { sequence?: number }): MembershipEvent {
  if (event.kind !== 'message') return event;
  const message = { ...event.message, body: { ...event.message.body, ...fields } } as WorkerMessage;
  return { ...event, message, ...(sequence !== undefined && { sequence }) };
}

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
    numShards: 8,
    trace: false,
    silenceMs: 30_000,
    buildingSilenceMs: 300_000,
  };
}

/** `min=2 max=3 dwell=5000 failures=0`. */
function moreSettings(words: readonly string[]): Partial<MembershipSettings> {
  const { min, max, dwell, resume, failures, ping, code, network } = namedWords(words);
  return {
    ...(code === undefined ? {} : { codeHash: code }),
    ...(network === undefined ? {} : { networkTest: ` Run ${network}.` }),
    ...(min === undefined ? {} : { minWorkers: Number(min) }),
    ...(max === undefined ? {} : { maxWorkers: Number(max) }),
    ...(dwell === undefined ? {} : { dwellMs: Number(dwell) }),
    ...(resume === undefined ? {} : { resumePath: resume }),
    ...(ping === undefined ? {} : { pingIntervalMs: Number(ping) }),
    ...(failures === undefined ? {} : { maxFailures: Number(failures) }),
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
    case 'saved':
      return message({
        kind: 'checkpointSaved',
        body: { step: Number(rest[0]), path: `runs/1/checkpoints/${rest[0]}` },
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

function namedWords(words: readonly string[]): Record<string, string | undefined> {
  return Object.fromEntries(
    words.filter((word) => word.includes('=')).map((word) => word.split('=') as [string, string]),
  );
}

function describeEffect(effect: Effect): string {
  switch (effect.kind) {
    case 'send': {
      const { to, message, body } = effect;
      if (message === 'prepare') {
        const { generation, rank, members, step: at, batches, source, receivers, resumePath, ...rest } = effect.body;
        const ring = members.map(({ endpoints }) => endpoints.join()).join(' ');
        const from = resumePath === '' && source >= 0 ? '' : ` from=${resumePath || 'seed'}`;
        const copied = source < 0 && at + batches === 0 ? '' : ` source=${source} at=${at}/${batches}`;
        const copies = receivers.length > 0 ? ` receivers=${receivers.join()}` : '';
        return `send ${to} prepare generation=${generation} rank=${rank} ring=[${ring}]${from}${copied}${copies}${describeFields(rest)}`;
      }
      return `send ${to} ${message}${describeFields(body)}`;
    }
    case 'record':
      return 'record';
    case 'account': {
      const { step: at, batches, refused } = effect.waitingReport;
      return `account at=${at}/${batches}${refused.length > 0 ? ` refused=${refused.map(({ batch }) => batch).join()}` : ''}`;
    }
    case 'restart':
      return `restart ${effect.slot}`;
    case 'log':
      return `log ${effect.event} ${JSON.stringify(effect.fields)}`;
    case 'end': {
      const { outcome } = effect;
      if (outcome.kind === 'failed') {
        const { code, userError, message, worker } = outcome;
        return `end failed ${code}${userError ? ' (user)' : ''}: ${message}${describeFields({ worker })}`;
      }
      if (outcome.kind === 'cancelled') return `end cancelled: ${outcome.reason}`;
      const { modelPath, skippedImages } = outcome.finished;
      return `end ${outcome.kind}${describeFields({ modelPath, skippedImages })}`;
    }
  }
}

/** A field is shown unless it has one of these values. */
const USUAL: Readonly<Record<string, unknown>> = {
  job: 'job',
  recipe: 'name: test',
  runDirectory: 'runs/1',
  numShards: 8,
  memoryPlans: [],
  trace: false,
  withoutXla: false,
  xlaFailedOn: '',
  dataPath: '',
  memberToken: '',
  coordinatorWaitSeconds: 60,
  peerTimeoutMs: 8_000,
  modelPath: '',
  skippedImages: [],
};

function describeFields(fields: object): string {
  return Object.entries(fields)
    .filter(([name, value]) => JSON.stringify(value) !== JSON.stringify(USUAL[name]))
    .map(([name, value]) => ` ${name}=${JSON.stringify(value)}`)
    .join('');
}

function describeState(state: MembershipState, nowMs: number): string {
  const { phase, generation, members, restarts, health, spares, stopping } = state;
  const aside = health
    .filter(({ quarantinedUntilMs }) => quarantinedUntilMs > nowMs)
    .map(({ place }) => ` aside: ${place}`);
  aside.push(
    ...members.filter(({ quarantinedUntilMs }) => quarantinedUntilMs > nowMs).map(({ id }) => ` aside: ${id}`),
  );
  const again = restarts.map(({ slot, atMs, isStarted }) =>
    isStarted ? ` starting: slot ${slot}` : ` again: slot ${slot} in ${atMs - nowMs} ms`,
  );
  const progress = `${state.step > 0 ? ` step ${state.step}` : ''}${stopping ? ' stopping' : ''}`;
  const notes = [...again, ...aside, ...spares.map((id) => ` spare: ${id}`)];
  return `state ${phase} ${generation} [${members.map(describeMember).join(' ')}]${progress}${notes.join()}`;
}

function describeMember(member: MemberState): string {
  const { id, rank, waitingReport, finished, isLeaving, isDisconnected } = member;
  const place = isInGeneration(member)
    ? `=${rank}`
    : finished !== null
      ? ':finished'
      : waitingReport === null
        ? ':building'
        : ':available';
  return `${id}${place}${isLeaving ? ' (leaving)' : ''}${isDisconnected ? ' (away)' : ''}`;
}

export const emptyReady: ControlBodies['ready'] = {
  planHash: '',
  dataFingerprint: '',
  engine: '',
  metricsAddress: '',
  stepsPerEpoch: 5,
  totalSteps: 10,
  firstStep: 0,
  numClasses: 2,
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
