/** An element this close to the viewport counts as visible, so that it is drawn before the user scrolls to it. */
const VIEWPORT_MARGIN = '200px';

/** Wraps a draw function so that it runs at once if the element is visible, and otherwise when it scrolls into view. */
export function drawWhenVisible(root: Element, draw: () => void): () => void {
  /** The element counts as visible until the observer first reports. */
  let isVisible = true;
  let isStale = false;
  new IntersectionObserver(
    (entries) => {
      isVisible = entries.at(-1)?.isIntersecting ?? true;
      if (!isVisible || !isStale) return;
      isStale = false;
      draw();
    },
    { rootMargin: VIEWPORT_MARGIN },
  ).observe(root);
  return () => {
    if (isVisible) draw();
    else isStale = true;
  };
}
