import { duration, formatCount } from '@circlet/common';

/** A pass is first announced after this time, when its speed is known, and then at these intervals. */
const [FIRST_SECONDS, INTERVAL_SECONDS] = [10, 120];

/**
 * Returns a progress callback that tells the user what a long pass over images is for, and how long it has left. The
 * speed is measured from the first call, because the first block of images includes the compilation.
 *
 * @param purpose - Ends the phrase "Embedding 19,281 …", as "test images to score step 14" does.
 */
export function announcePass(
  numImages: number,
  purpose: string,
  say: (text: string) => void,
  nowMs: () => number = () => performance.now(),
): (share: number) => void {
  let first: { readonly share: number; readonly ms: number } | undefined;
  let dueSeconds = FIRST_SECONDS;
  return (share) => {
    first ??= { share, ms: nowMs() };
    const seconds = (nowMs() - first.ms) / 1000;
    const sharePerSecond = (share - first.share) / seconds;
    const secondsLeft = (1 - share) / sharePerSecond;
    if (seconds < dueSeconds || secondsLeft < FIRST_SECONDS) return;
    dueSeconds = seconds + INTERVAL_SECONDS;
    const speed = `${(numImages * sharePerSecond).toFixed(1)} images/s`;
    say(`Embedding ${formatCount(numImages)} ${purpose}, at ${speed}: ${duration(secondsLeft)} left.`);
  };
}
