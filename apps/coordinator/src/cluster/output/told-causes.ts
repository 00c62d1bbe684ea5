// One failure sets off several events, and each carries the whole cause for the programs that read them. The text log
// prints that cause once, and its later lines refer to the line that has it.

/** The causes that a text log has printed. */
export interface ToldCauses {
  /** Returns an event's reason with a reference in place of what the log has told. `sentence` describes the event. */
  tell(event: string, sentence: string, reason: string): string;
  /** Remembers a warning, which may give the cause of a later event. */
  warned(text: string): void;
}

interface Told {
  readonly event: string;
  readonly cause: string;
  /** The words that stand for the cause in later lines. */
  readonly reference: string;
  readonly atMs: number;
}

/** A reason of at most this many characters is as short as a reference, and so is repeated. */
const MAX_BRIEF_LENGTH = 32;
/** Older causes are forgotten, and would be printed again. */
const MAX_CAUSES = 1_000;
const MEMORY_MS = 600_000;
/** An event that is repeated within this time is about another worker of the same failure. Later, it is a new failure. */
const SAME_FAILURE_MS = 1_000;

export function toldCauses(nowMs: () => number): ToldCauses {
  let told: readonly Told[] = [];
  const remember = (event: string, text: string, reference: string): void => {
    const cause = withoutDuration(text);
    if (cause.length <= MAX_BRIEF_LENGTH) return;
    told = [...told.slice(1 - MAX_CAUSES), { event, cause, reference, atMs: nowMs() }];
  };
  return {
    tell(event, sentence, reason) {
      const current = withoutDuration(reason);
      if (current.length <= MAX_BRIEF_LENGTH) return reason;
      told = told.filter(({ atMs }) => nowMs() - atMs < MEMORY_MS);
      const whole = told.findLast(({ cause }) => cause.includes(current));
      if (whole !== undefined && whole.event !== event) return whole.reference;
      if (whole !== undefined && nowMs() - whole.atMs < SAME_FAILURE_MS) return 'as above';
      const part = told.findLast((other) => other.event !== event && current.includes(other.cause));
      // A crash's reason is "it was killed by …", and its loss becomes "rank 1 (pid 512 on b) ended in step 40".
      if (event === 'worker crashed') remember(event, reason.replace(/^it /, ''), 'ended');
      else remember(event, reason, asClause(sentence));
      return part === undefined ? reason : current.replace(part.cause, () => part.reference);
    },
    warned: (text) => remember('warning', text, 'see the warning'),
  };
}

/** A hang is the same cause when it has lasted longer. */
function withoutDuration(text: string): string {
  return text.replace(/ for \d+ s\b/, '');
}

/** Turns "Rank 1 was lost." into "rank 1 was lost". Of several sentences, it keeps the first. */
function asClause(sentence: string): string {
  return sentence.replace(/\.(?: .*)?$/, '').replace(/^./, (letter) => letter.toLowerCase());
}
