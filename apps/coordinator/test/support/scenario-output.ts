// Prints the effects and the state that a scenario file shows below its `----`.
import {
  type Effect,
  isInGeneration,
  type MembershipState,
  type MemberState,
} from '../../src/cluster/membership/state.ts';

export function describeEffect(effect: Effect): string {
  switch (effect.kind) {
    case 'send': {
      const { to, message, body } = effect;
      if (message === 'prepare') {
        const {
          generation,
          rank,
          members,
          step: at,
          batches,
          source,
          receivers,
          resumePath,
          donors,
          purpose,
          folder,
          ...rest
        } = effect.body;
        const addresses = (peers: typeof members): string => peers.map(({ endpoints }) => endpoints.join()).join(' ');
        const ring = donors === undefined ? addresses(members) : `${addresses(members)} | ${addresses(donors)}`;
        const from = resumePath === '' && source >= 0 ? '' : ` from=${resumePath || 'seed'}`;
        const copied = source < 0 && at + batches === 0 ? '' : ` source=${source} at=${at}/${batches}`;
        const copies = receivers.length > 0 ? ` receivers=${receivers.join()}` : '';
        const why = purpose === (source < 0 ? 'start' : 'continue') ? '' : ` purpose=${purpose}`;
        return `send ${to} prepare generation=${generation} rank=${rank} ring=[${ring}]${from}${copied}${copies}${describeFields(rest)}${why}${folder?.isBusy === true ? ' folder=busy' : ''}`;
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
  numMicroBatches: 8,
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

export function describeState(state: MembershipState, nowMs: number): string {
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
