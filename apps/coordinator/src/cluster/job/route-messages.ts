import type { RunFolderServer } from '@circlet/checkpoint';
import type { ControlMessage } from '@circlet/protocol';
import type { OnStranger } from '@circlet/security';
import type { LiveRun } from '../dashboard/live-run.ts';
import { SupersededError } from '../../errors.ts';
import type { StragglerObserver } from '../health/stragglers/observe-stragglers.ts';
import type { StepTimeWatch } from '../health/step-time/watch-step-time.ts';
import type { HealthMonitor } from '../health/health-monitor.ts';
import { isFromMemberOrJoin, memberOf, ranksOf } from '../membership/members.ts';
import type { WorkerMessage } from '../membership/state.ts';
import type { HistoryKeeper } from '../telemetry/history/keep-history.ts';
import type { CoordinatorMetrics } from '../telemetry/metrics.ts';
import type { MlflowLog } from '../telemetry/mlflow/mlflow-log.ts';
import type { ScrapeTargets } from '../telemetry/scrape-targets.ts';
import type { TensorboardLog } from '../telemetry/tensorboard/tensorboard-log.ts';
import type { RunTimeline } from '../telemetry/timeline/run-timeline.ts';
import type { WorkerRelay } from '../telemetry/worker-relay.ts';
import type { ControlHandlers, ControlServer } from './control-server.ts';
import { identifyHost } from './identify-host.ts';
import type { MembershipDriver } from './membership-driver.ts';
import type { RunObserver } from './observe-run.ts';
import type { RunLedger } from './run-ledger.ts';

/** The consumers of the workers' messages. `live` is the dashboard, and `targets` lists the workers for Prometheus. */
export interface MessageReceivers {
  readonly incarnation: number;
  /** Reports that another coordinator has taken over. */
  readonly superseded: (error: Error) => void;
  /** Counts a message from an unauthorized peer. */
  readonly onStranger: OnStranger;
  readonly warn: (text: string) => void;
  readonly membership: MembershipDriver;
  readonly ledger: RunLedger;
  readonly observer: RunObserver;
  readonly history: Pick<HistoryKeeper, 'message'>;
  readonly tensorboard: Pick<TensorboardLog, 'message'>;
  readonly mlflow: Pick<MlflowLog, 'message'> | null;
  readonly live: LiveRun;
  readonly metrics: CoordinatorMetrics;
  readonly targets: ScrapeTargets;
  readonly relay: WorkerRelay;
  readonly stragglers: StragglerObserver;
  readonly stepTime: StepTimeWatch;
  readonly timeline: RunTimeline | null;
  readonly health: HealthMonitor;
  readonly files: RunFolderServer;
  /** The address of the control socket. */
  readonly address: string;
  readonly send: ControlServer['send'];
  /** The clock by which workers time out, in ms. */
  readonly timeMs: () => number;
}

/**
 * Returns the handler that passes each worker message to the components that use it. `membership` decides which workers
 * train, `ledger` logs the trained samples, `observer` prints events and `files` serves the run folder. `incarnation`
 * numbers the run's coordinators, so a higher one in a message means that this one has been replaced.
 */
export function messageRouter(receivers: MessageReceivers): ControlHandlers['message'] {
  const { incarnation, superseded, onStranger, membership, ledger, observer, history, live } = receivers;
  const { metrics, targets, stragglers, timeline, health, send, timeMs } = receivers;
  return (from, received, header) => {
    const message = inContext(received, from, receivers);
    if (header.incarnation > incarnation) return superseded(new SupersededError(`coordinator ${header.incarnation}`));
    // The sender is no member, but the parent process of one. Like any peer, it has passed the socket's authentication.
    if (message.kind === 'crashed') {
      observer.crashed(message.body);
      return send(from, 'goodbye', {});
    }
    const member = memberOf(membership.state, from);
    const { sequence } = header;
    const event = { kind: 'message', id: from, nowMs: timeMs(), message: message as WorkerMessage } as const;
    if (!isFromMemberOrJoin(membership.state, from, message.kind)) {
      // A sender that has never talked to a coordinator has the incarnation 0. Any other is a worker that was declared
      // lost, which `membership` tells it.
      if (header.incarnation === 0) onStranger('not-a-member');
      membership.dispatch(event);
      return;
    }
    // A worker resends a numbered message until it is acknowledged. `heard` is the last number received from it.
    const isDuplicate = sequence > 0 && sequence <= (member?.heard ?? 0);
    if (isDuplicate) return;
    if (message.kind === 'fileRequest') {
      const { id, operation, isCheckpoint } = message.body;
      // The coordinator itself copies a checkpoint to S3, so its writer is then free to leave.
      if (operation === 'mirror' && isCheckpoint === true) membership.dispatch(event);
      return void receivers.files.answer(message.body).then((answer) => send(from, 'fileAnswer', { ...answer, id }));
    }
    receivers.stepTime.message(message);
    live.message(from, message);
    const isOnlyForHealth = health.message(from, message);
    if (isOnlyForHealth) return;
    // A case that returns has consumed its message. All other messages go on to the consumers after the switch.
    switch (message.kind) {
      case 'clockQuestion':
        return send(from, 'clockAnswer', { ...message.body, coordinatorMs: performance.now() });
      case 'trace':
        return void timeline?.add(from, message.body);
      case 'totals':
        if (member !== undefined)
          metrics.totals.receive(member.join.instance, message.body).forEach((text) => receivers.warn(text));
        return;
      case 'metricsText':
        return receivers.relay.received(from, message.body.text, message.body.isSummary === true);
      case 'density':
      case 'retrievals':
        return;
      // A `pace` message holds a rank's step timings.
      case 'pace': {
        const members = ranksOf(membership.state);
        receivers.stepTime.pace({ generation: membership.state.generation, members }, from, message.body);
        return stragglers.pace(members, from, message.body);
      }
      case 'available':
        targets.register(from, message.body.metricsAddress);
        break;
      default:
        break;
    }
    observer.message(message);
    history.message(message);
    receivers.tensorboard.message(message);
    receivers.mlflow?.message(message);
    ledger.message(message);
    membership.dispatch({ ...event, sequence });
  };
}

/** Adds to a message what only the coordinator knows. */
function inContext(message: ControlMessage, from: string, { membership, address }: MessageReceivers): ControlMessage {
  const { state } = membership;
  if (message.kind === 'join') return { kind: 'join', body: identifyHost(message.body, state.members, address) };
  if (message.kind !== 'checkpointMissed' || !state.stopping || memberOf(state, from)?.rank === 0) return message;
  // A stop's checkpoint takes the folder from a former rank 0, whose write then fails.
  const { step } = message.body;
  const reason = `the checkpoint of step ${step} gives way to that of the stop`;
  return { kind: message.kind, body: { step, hasFailed: false, reason } };
}
