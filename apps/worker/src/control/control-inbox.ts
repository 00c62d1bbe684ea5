import type { ControlBodies, ControlKind, ControlMessage } from '@circlet/protocol';
import { JoinRefusedError, LeftBehindError, RunAbortedError } from '../errors.ts';
import { pendingReplies } from './pending-replies.ts';

/** In order, these announce a process group, start it, cancel it, end it after its step, and dismiss the worker. */
export type MembershipMessage = Extract<
  ControlMessage,
  { kind: 'prepare' | 'commit' | 'abandon' | 'drain' | 'goodbye' }
>;

/** The messages that the coordinator sends to this worker, as promises, flags and listeners. */
export interface ControlInbox {
  /** Waits for the next message of a kind. It rejects when `ended` or the signal is aborted. */
  expect<K extends ControlKind>(kind: K, signal?: AbortSignal): Promise<ControlBodies[K]>;
  /** Sets the listener for the messages that form and dissolve the process group as workers join or leave. */
  onMembership(listener: (message: MembershipMessage) => void): void;
  /** This signal is aborted when the coordinator ends the run or is lost. */
  readonly ended: AbortSignal;
  /** Whether the coordinator has asked to stop after the current step. */
  readonly stopRequested: boolean;
  /** Whether the coordinator has asked for a checkpoint. `checkpointGranted` clears the flag. */
  readonly checkpointRequested: boolean;
  checkpointGranted(): void;
  /** The last generation that was drained for a leaver, or −1. */
  readonly urgentlyDrained: number;
  /** What the coordinator has last said of the checkpoints that other workers have written as rank 0. */
  readonly folderState: ControlBodies['folderState'];
  /** Sets the listener for the coordinator's replies with its time, from which this worker finds its clock's offset. */
  onClockAnswer(listener: (answer: ControlBodies['clockAnswer']) => void): void;
  /** Sets the listener for requests for this worker's flight record, the log of its last operations. */
  onFlightWanted(listener: () => void): void;
  /** Sets the listener for requests for the timeline of one step. */
  onTimelineWanted(listener: (step: number) => void): void;
  /** Sets the listener for requests for this worker's metrics. */
  onMetricsWanted(listener: (isSummary: boolean) => void): void;
  /** Sets the listener for the coordinator's replies when this worker accesses the run's files on that host. */
  onFileAnswer(listener: (answer: ControlBodies['fileAnswer']) => void): void;
}

/** The side of the inbox that the connection uses. */
export interface WritableInbox extends ControlInbox {
  receive(message: ControlMessage): void;
  /** Sets the listener for acknowledgements, which cover all of this worker's messages up to `sequence`. */
  onAcknowledged(listener: (sequence: number) => void): void;
  /** Sets the listener for the coordinator's answer to a reconnection. */
  onWelcomeBack(listener: (body: ControlBodies['welcomeBack']) => void): void;
  /** Aborts `ended`, after which no message arrives. */
  end(reason: Error): void;
}

const EMPTY_FOLDER: ControlBodies['folderState'] = { isBusy: false, savedStep: 0 };

/** Creates an inbox. It does no I/O, so a real connection and the cluster simulation can both feed it. */
export function controlInbox(): WritableInbox {
  const ended = new AbortController();
  const replies = pendingReplies(ended.signal);
  const listeners: { [K in ControlKind]?: (body: ControlBodies[K]) => void } = {};
  let membershipListener: (message: MembershipMessage) => void = () => undefined;
  const end = (error: Error): void => ended.abort(error);
  const inbox: { -readonly [K in keyof WritableInbox]: WritableInbox[K] } = {
    stopRequested: false,
    checkpointRequested: false,
    urgentlyDrained: -1,
    folderState: EMPTY_FOLDER,
    end,
    receive(message) {
      switch (message.kind) {
        case 'abort':
          end(new RunAbortedError(message.body.reason));
          break;
        case 'refused':
          end(new JoinRefusedError(message.body.message));
          break;
        case 'stop':
          inbox.stopRequested = true;
          break;
        case 'leftBehind':
          end(new LeftBehindError(message.body.reason));
          break;
        case 'prepare':
        case 'commit':
        case 'abandon':
        case 'drain':
          if (message.kind === 'drain' && message.body.isUrgent === true)
            inbox.urgentlyDrained = message.body.generation;
          if (message.kind === 'prepare') inbox.folderState = message.body.folder ?? EMPTY_FOLDER;
          membershipListener(message);
          break;
        case 'folderState':
          inbox.folderState = message.body;
          break;
        case 'checkpointWanted':
          inbox.checkpointRequested = true;
          break;
        case 'welcome':
        case 'recorded': // The coordinator has flushed its log of trained samples.
        case 'goodbye':
          // A goodbye either dismisses this worker or answers its final message, so both receivers get it.
          if (message.kind === 'goodbye') membershipListener(message);
          replies.deliver(message.kind, message.body);
          break;
        default:
          listeners[message.kind]?.(message.body as never);
      }
    },
    expect: replies.expect,
    ended: ended.signal,
    checkpointGranted: () => void (inbox.checkpointRequested = false),
    onMembership: (listener) => (membershipListener = listener),
    onClockAnswer: (listener) => (listeners.clockAnswer = listener),
    onFlightWanted: (listener) => (listeners.flightWanted = () => listener()),
    onTimelineWanted: (listener) => (listeners.timelineWanted = ({ step }) => listener(step)),
    onFileAnswer: (listener) => (listeners.fileAnswer = listener),
    onMetricsWanted: (listener) => (listeners.metricsWanted = ({ isSummary }) => listener(isSummary === true)),
    onAcknowledged: (listener) => (listeners.heard = ({ sequence }) => listener(sequence)),
    onWelcomeBack: (listener) => (listeners.welcomeBack = listener),
  };
  return inbox;
}
