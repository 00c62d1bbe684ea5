import type { ControlBodies } from '@circlet/protocol';
import { parseRecipe, presetText } from '@circlet/recipe';
import { registryPage } from '@circlet/common/http';
import { actionRoutes } from '../../src/cluster/dashboard/actions.ts';
import type { EarlierRun } from '../../src/cluster/dashboard/earlier-run.ts';
import { type LiveRun, liveRun } from '../../src/cluster/dashboard/live-run.ts';
import { livePageRoutes } from '../../src/cluster/dashboard/page-routes.ts';
import { driveMembership, type MembershipDriver } from '../../src/cluster/job/membership-driver.ts';
import { initialState } from '../../src/cluster/membership/state.ts';
import { coordinatorMetrics, type CoordinatorMetrics } from '../../src/cluster/telemetry/metrics.ts';
import { serveRun } from '../../src/cluster/job/endpoints.ts';
import { emptyProgress, emptyReady, settingsOf, untilTraining } from './membership-events.ts';

export const PAGE_TOKEN = 'a-token-of-this-test-0123456789';

/** The dashboard as the coordinator serves it, for a run whose workers' messages the test scripts. */
export interface ServedRun extends AsyncDisposable {
  readonly origin: string;
  readonly live: LiveRun;
  readonly membership: MembershipDriver;
  readonly metrics: CoordinatorMetrics;
  /** What was sent to workers. */
  readonly sent: (readonly [to: string, kind: string])[];
  /** A member's message, as it goes through the coordinator. */
  says<K extends keyof ControlBodies>(id: string, kind: K, body: ControlBodies[K]): void;
  /** One applied step of rank 0. */
  trains(step: number, more?: Partial<ControlBodies['progress']>): void;
  /** Subscribes a reader. */
  isWatched(): void;
  /** Its server goes away, and the run with it. */
  goesAway(): Promise<void>;
}

export interface ServedRunOptions {
  readonly numWorkers?: number;
  readonly totalSteps?: number;
  readonly port?: number;
  /** The access token. */
  readonly token?: string | null;
  /** The earlier run that the dashboard continues. */
  readonly earlier?: EarlierRun | null;
  /** The step from which the run resumes. */
  readonly firstStep?: number;
}

export async function serveLiveRun(options: ServedRunOptions = {}): Promise<ServedRun> {
  const { numWorkers = 2, totalSteps = 1_000, port = 0, token = null, earlier = null, firstStep = 0 } = options;
  const recipe = parseRecipe(presetText('emoji-quickstart'));
  const metrics = coordinatorMetrics();
  const sent: [string, string][] = [];
  let live: LiveRun | null = null;
  const log = (event: string, fields: Readonly<Record<string, unknown>> = {}): void => live?.event(event, fields);
  const membership = driveMembership(initialState({ ...settingsOf(numWorkers), maxWorkers: numWorkers }), {
    send: (to, kind) => void sent.push([to, kind]),
    log,
    record: () => undefined,
    account: () => undefined,
    restart: () => undefined,
    begin: () => undefined,
    keep: () => true,
    changed(before, after) {
      metrics.cluster.changed(before, after, performance.now());
      live?.changed(before, after);
    },
  });
  const actions = actionRoutes({
    token: PAGE_TOKEN,
    state: () => membership.state,
    dispatch: membership.dispatch,
    send: (to, kind) => void sent.push([to, kind]),
    log,
    nowMs: Date.now,
  });
  const routes = { ...livePageRoutes(() => live, actions), '/metrics': registryPage(metrics.registry) };
  // The limit is raised, because a test makes more requests than one viewer would.
  const page = await serveRun(routes, { host: '127.0.0.1', port, token, tls: null }, () => undefined);
  const shown = liveRun({
    recipe,
    folder: 'runs/20261127-emoji-quickstart',
    metrics: `${page.origin}/metrics`,
    tokenFile: '/home/me/.circlet/page-1.token',
    state: () => membership.state,
    nowMs: Date.now,
    wantTimeline: (id) => void sent.push([id, 'timelineWanted']),
    isTraced: false,
    earlier,
  });
  live = shown;
  const served: ServedRun = {
    origin: page.origin,
    live: shown,
    membership,
    metrics,
    sent,
    says(id, kind, body) {
      const message = { kind, body } as Parameters<LiveRun['message']>[1];
      shown.message(id, message);
      if (kind === 'progress') metrics.progress(body as ControlBodies['progress']);
      if (kind === 'evaluation') metrics.evaluation(body as ControlBodies['evaluation']);
      // These are for the page alone.
      if (['density', 'retrievals', 'trace', 'pace', 'whereabouts'].includes(kind)) return;
      membership.dispatch({ kind: 'message', id, nowMs: Date.now(), message: message as never });
    },
    trains(step, more = {}) {
      const seconds = [
        { phase: 'gradients', seconds: 0.4 },
        { phase: 'apply', seconds: 0.1 },
      ];
      const loss = 80 * Math.exp(-step / (0.3 * totalSteps)) + 3 + Math.sin(step * 12.9898) * 1.5;
      const similarity = 0.9 * (1 - Math.exp((-3 * step) / totalSteps));
      served.says('w0', 'progress', {
        ...emptyProgress,
        ...{
          step,
          batch: step,
          epoch: (step + 1) / 31,
          loss,
          learningRate: 0.1 * (1 - step / totalSteps),
          images: 128,
        },
        ...{ seconds, meanPositive: similarity, meanNegative: similarity / 4, gradientNorm: 1 },
        ...more,
      });
    },
    isWatched: () => void shown.feed.subscribe(() => undefined),
    async goesAway() {
      shown[Symbol.dispose]();
      await page[Symbol.asyncDispose]();
    },
    [Symbol.asyncDispose]: () => served.goesAway(),
  };
  const names = Array.from({ length: numWorkers }, (_, index) => `w${index}@${index}`);
  for (const event of untilTraining(names, Date.now(), membership.state)) {
    const isReady = event.kind === 'message' && event.message.kind === 'ready';
    const engine = 'TensorFlow 2.21.0 on CPU';
    const agreed = { totalSteps, stepsPerEpoch: 31, numParameters: 2_900_000, firstStep, engine, generation: 1 };
    membership.dispatch(
      isReady
        ? { ...event, message: { kind: 'ready', body: { ...emptyReady, ...agreed, metricsAddress: '' } } }
        : event,
    );
  }
  names.forEach((id) =>
    served.says(id, 'heartbeat', { step: 0, phase: 'gradients', residentBytes: 7.4e8, shareDone: 0 }),
  );
  return served;
}
