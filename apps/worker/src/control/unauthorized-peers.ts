import { countStrangers, type StrangerReason, strangerSentence } from '@circlet/security';

/**
 * Collects the unauthorized connections and frames that this worker's sockets reject, even before it has joined a run.
 */
export interface Strangers {
  readonly onStranger: (reason: StrangerReason) => void;
  /** Starts to count and log rejections, including those that were buffered so far. */
  reportTo(listeners: StrangerReport): void;
}

export interface StrangerReport {
  readonly count: (reason: StrangerReason) => void;
  readonly tell: (text: string) => void;
}

export function watchForStrangers(): Strangers {
  const buffered: StrangerReason[] = [];
  let onStranger = (reason: StrangerReason): void => void buffered.push(reason);
  return {
    onStranger: (reason) => onStranger(reason),
    reportTo({ count, tell }) {
      onStranger = countStrangers({ count, tell: (reason, num) => tell(strangerSentence(reason, num)) });
      buffered.splice(0).forEach(onStranger);
    },
  };
}
