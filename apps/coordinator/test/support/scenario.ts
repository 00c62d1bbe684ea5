import { outageWindowMs } from '../../src/cluster/membership/disconnected.ts';
import type { MembershipSettings } from '../../src/cluster/membership/settings.ts';
import {
  type Effect,
  initialState,
  isPreparing,
  type MembershipEvent,
  type MembershipState,
  type WorkerMessage,
} from '../../src/cluster/membership/state.ts';
import { step } from '../../src/cluster/membership/step.ts';
import { eventOf, namedWords, settingsOf, untilTraining } from './membership-events.ts';
import { describeEffect, describeState } from './scenario-output.ts';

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
        this.state = initialState({ ...settings, ...(rest.includes('sharded') && { hasShardedHead: true }) });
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
    const { state, effects } = this.#decide(this.state, withShard(this.state, event));
    this.state = state;
    return effects;
  }
}

/**
 * Adds the shard that a worker of a sharded head reports. It has its new one if it was ready, or if a hand-over has ended
 * as planned, and otherwise its old one. `{"shard":…}` says that it was interrupted at another moment.
 */
function withShard(state: MembershipState, event: MembershipEvent): MembershipEvent {
  if (event.kind !== 'message' || event.message.kind !== 'available' || !state.settings.hasShardedHead) return event;
  const { body } = event.message;
  const member = state.members.find(({ id }) => id === event.id);
  if (member === undefined || state.prepared === null || !body.hasState || 'shard' in body) return event;
  const { holders = [], members } = state.prepared;
  const hasMoved = member.ready !== null || holders.length === 0 || isPreparing(state, 'handOver');
  const [rank, size] = hasMoved ? [member.rank, members.length] : [holders.indexOf(member.rank), holders.length];
  return withFields(event, rank >= 0 && rank < size ? { shard: { rank, size } } : { hasState: false });
}

function withFields(
  event: MembershipEvent,
  { sequence, ...fields }: { sequence?: number; [name: string]: unknown },
): MembershipEvent {
  if (event.kind !== 'message') return event;
  const message = { ...event.message, body: { ...event.message.body, ...fields } } as WorkerMessage;
  return { ...event, message, ...(sequence !== undefined && { sequence }) };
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
