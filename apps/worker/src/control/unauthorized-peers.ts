import { countStrangers, type StrangerReason, strangerSentence } from '@circlet/security';

/** Collects the unauthorized connections and messages that a worker rejects, even before it joins. */
export interface RejectionLog {
  readonly onStranger: (reason: StrangerReason) => void;
  /** Starts to count and log rejections, including those that were buffered so far. */
  reportTo(listeners: RejectionListeners): void;
}

export interface RejectionListeners {
  readonly count: (reason: StrangerReason) => void;
  readonly log: (text: string) => void;
}

export function rejectionLog(): RejectionLog {
  const buffered: StrangerReason[] = [];
  let onStranger = (reason: StrangerReason): void => void buffered.push(reason);
  return {
    onStranger: (reason) => onStranger(reason),
    reportTo({ count, log }) {
      onStranger = countStrangers({ count, tell: (reason, num) => log(strangerSentence(reason, num)) });
      buffered.splice(0).forEach(onStranger);
    },
  };
}
