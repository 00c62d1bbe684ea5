import { initialState, type MembershipState } from '@circlet/coordinator/simulation';

/** The coordinator's record of a worker that is training. */
const SAMPLE_MEMBER: MembershipState['members'][number] = {
  ...{ id: 'w1', rank: 0, waitingReport: null, ready: null, finished: null, hasTrained: true, quarantinedUntilMs: 0 },
  ...{
    isOutdated: false,
    isLeaving: false,
    hasSettled: false,
    activity: 'gradients',
    lastHeartbeatMs: 0,
    heard: 3,
    isDisconnected: false,
  },
  join: { circletVersion: '0.1.0', host: 'a', pid: 7, slot: 0, instance: 'one' },
  connectionMs: 0,
};

export const SAMPLE_MEMBERSHIP: MembershipState = {
  ...initialState({
    ...{
      numWorkers: 1,
      minWorkers: 0,
      maxWorkers: 2,
      numMicroBatches: 2,
      hasShardedHead: false,
      restartsWorkers: true,
    },
    ...{ dwellMs: 1, waitMs: 1, coordinatorWaitMs: 1, silenceMs: 1, buildingSilenceMs: 1, trace: false },
    ...{ circletVersion: '0.1.0', job: 'runs/1', recipe: 'name: x', runDirectory: 'runs/1', resumePath: '' },
  }),
  ...{ phase: 'running', generation: 1, members: [SAMPLE_MEMBER], hasTrained: true, step: 7 },
};
