import { element } from '../element.ts';

export interface FittedCanvas {
  /** Clears the canvas and returns its context, whose unit is one CSS pixel. */
  clear(): { readonly context: CanvasRenderingContext2D; readonly width: number; readonly height: number };
}

/** Creates a canvas that fills an element at the screen's pixel density. `onResize` must redraw it. */
export function canvasIn(root: HTMLElement, onResize: () => void): FittedCanvas {
  const canvas = element('canvas');
  root.append(canvas);
  const context = canvas.getContext('2d') as CanvasRenderingContext2D;
  /** The size comes from the observer, because reading it from the element would force a layout. */
  let size = { width: 0, height: 0 };
  new ResizeObserver((entries) => {
    size = entries.at(-1)?.contentRect ?? size;
    onResize();
  }).observe(root);
  return {
    clear() {
      const ratio = devicePixelRatio;
      const { width, height } = size;
      const [pixelWidth, pixelHeight] = [Math.round(width * ratio), Math.round(height * ratio)];
      if (canvas.width !== pixelWidth || canvas.height !== pixelHeight) {
        canvas.width = pixelWidth;
        canvas.height = pixelHeight;
      }
      context.setTransform(ratio, 0, 0, ratio, 0, 0);
      context.clearRect(0, 0, width, height);
      return { context, width, height };
    },
  };
}
