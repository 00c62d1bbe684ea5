import { ok } from 'node:assert';
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import type { Decision, MembershipEvent, MembershipState, MemberState } from '../src/cluster/membership/state.ts';
import { step } from '../src/cluster/membership/step.ts';
import { declaredKinds } from './support/declared-kinds.ts';
import { checkInvariants } from './support/membership-invariants.ts';
import { ScenarioRun } from './support/scenario.ts';

// A history is a generated scenario, in which faults and stray messages interrupt what healthy workers would say.
// `$w` is a worker, `$n` a rank or slot, `$s` the run's step and `$g` its generation.
const INTERRUPTIONS = [
  'join $w',
  'join $new',
  'join $new slot=$n',
  'join $new version=0.1.0',
  'back $w at=$s',
  'back $w generation=99',
  'available $w at=$s generation=0',
  'ready $w at=$s plan=other',
  'suspect $w $n no answer',
  'suspect $w $n no answer generation=1',
  'leaving $w SIGTERM',
  'progress $w $s',
  'settled $w $s',
  'saved $w $s',
  'mirror $w $s',
  'missed $w $s failed the disk is full',
  'beat $w compiling',
  'failed $w CIRCLET_WORKER_BUG crashed',
  'failed $w CIRCLET_WORKER_OUT_OF_MEMORY no memory {"nextMemoryPlan":1}',
  'finished $w',
  'say $w note',
  'say $w evaluation',
  'say $w batchRefused',
  'say $w imagesReplaced',
  'say $w replicasDiffered',
  'exit $n was killed',
  'cut $w',
  'gone $w',
  'takeover',
  'standstill $g a frame was lost',
  'late $n stuck',
  'late all stuck',
  'stop SIGINT',
  'tick $n',
  'wait 20000 $all',
  'wait 70000 $all',
  'wait 40000 $w',
];

const PLANS = '{"memoryPlans":[{"numMicroBatches":8},{"numMicroBatches":16}]}';
const STARTS = [
  '',
  'min=2',
  'max=3 failures=1',
  'sharded',
  'sharded min=2 dwell=0',
  PLANS,
  '{"restartsWorkers":false}',
];

const SECOND_GROWTH =
  'workers 1 sharded dwell=0; started a; join b; available b; available a at=5; ready a at=5; ready b data=other; ' +
  'available a at=5 {"shard":{"rank":0,"size":1}}; ready a at=5; join c; available c; wait 70000 a c; tick';

const FORMER_WRITER =
  'workers 2; started a b; leaving a SIGTERM; available a at=5 {"writingStep":4}; available b at=5; saved a 4; tick';

/** Returns what a healthy worker says next. */
function nextWords({ phase, step: at, prepared }: MembershipState, member: MemberState): string {
  const { id, rank, ready, waitingReport, isDisconnected, hasTrained, finished } = member;
  if (isDisconnected) return `back ${id} at=${at}`;
  if (rank < 0 && waitingReport === null) return `available ${id}`;
  if (finished !== null || waitingReport !== null) return 'tick';
  if (phase === 'preparing' && prepared?.donors !== undefined) return `available ${id} at=${at}`;
  if (phase === 'preparing') return ready === null ? `ready ${id} at=${at}` : 'tick';
  return phase === 'running' ? `settled ${id} ${at}` : `available ${id} at=${at} {"hasState":${hasTrained}}`;
}

it('keeps its invariants under every kind of event and message, and never waits for ever', async () => {
  const seen = new Set<string>();
  const checkedStep = (state: MembershipState, event: MembershipEvent): Decision => {
    const decision = step(state, event);
    checkInvariants(state, decision);
    // An event counts only if it can reach its handler.
    const isHeard = event.kind !== 'message' || state.members.some(({ id }) => id === event.id);
    if (state.phase !== 'ended' && isHeard) seen.add(`event ${event.kind}`);
    if (state.phase !== 'ended' && isHeard && event.kind === 'message') seen.add(`receives ${event.message.kind}`);
    for (const effect of decision.effects)
      seen.add(effect.kind === 'send' ? `sends ${effect.message}` : `effect ${effect.kind}`);
    return decision;
  };
  // Few histories reach a second attempt to grow a sharded head, or a leaver that finishes a checkpoint.
  const twice = new ScenarioRun(checkedStep);
  for (const command of `${SECOND_GROWTH}; ${FORMER_WRITER}`.split('; ')) twice.play(command);
  const moves = fc.array(fc.noBias(fc.nat(1_000_000)), { maxLength: 80, size: 'max' });
  await fc.assert(
    fc.property(fc.constantFrom(...STARTS), moves, fc.context(), (start, numbers, scenario) => {
      const run = new ScenarioRun(checkedStep);
      const play = (command: string): void => {
        scenario.log(command);
        return void run.play(command);
      };
      [`workers 3 ${start}`.trim(), 'join a slot=0', 'join b slot=1', 'join c'].forEach(play);
      numbers.forEach((number, index) => {
        const { members, step: at, generation } = run.state;
        const pick = <T>(choices: readonly T[], digit: number) => choices[Math.floor(number / digit) % choices.length];
        const member = pick(members, 10);
        if (number % 10 < 7) return play(member === undefined ? 'tick' : nextWords(run.state, member));
        const all = members.map(({ id }) => id).join(' ');
        const values = { w: member?.id ?? 'x', new: `n${index}`, n: pick([0, 1, 2], 100), s: at, g: generation, all };
        play(
          String(pick(INTERRUPTIONS, 1_000))
            .replaceAll(/\$(\w+)/g, (_, name: 'w') => values[name])
            .trim(),
        );
      });
      // If all workers now fall silent, a run that has trained must end. An earlier one still waits for its first workers.
      for (let hour = 0; hour < 4; hour++) ['wait 3600000', 'tick'].forEach(play);
      ok(run.state.phase === 'ended' || !run.state.hasTrained, 'A run without workers ends.');
    }),
    { numRuns: 150 },
  );
  const declared = (label: string, type: string): string[] =>
    declaredKinds('membership/state.ts', type).map((kind) => `${label} ${kind}`);
  expect(seen).toEqual(
    new Set([
      ...declared('event', 'MembershipEvent'),
      ...declared('receives', 'WorkerMessage'),
      ...declared('sends', 'CoordinatorKind'),
      ...declared('effect', 'Effect'),
    ]),
  );
});
