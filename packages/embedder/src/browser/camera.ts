import { element } from './element.ts';

/** The callbacks of a camera preview, which the user opens, captures and closes with buttons. */
export interface CameraOptions {
  /** The camera to prefer on a phone. The default faces the user. */
  readonly facingMode?: 'user' | 'environment';
  taken(frame: ImageBitmap): void;
  failed(reason: string): void;
}

/** Wires up the camera preview of an image panel. `side` is the prefix of its element IDs. */
export function camera(side: string, { facingMode = 'user', taken, failed }: CameraOptions): void {
  const open = element(`${side}-camera`, HTMLButtonElement);
  const live = element(`${side}-live`, HTMLDivElement);
  const video = element(`${side}-video`, HTMLVideoElement);
  let stream: MediaStream | null = null;

  function close(): void {
    stream?.getTracks().forEach((track) => track.stop());
    stream = null;
    video.srcObject = null;
    live.hidden = true;
    open.hidden = false;
    open.focus();
  }

  // Browsers offer the camera only on localhost and over HTTPS.
  open.hidden = !('mediaDevices' in navigator);
  open.addEventListener('click', () => {
    navigator.mediaDevices
      .getUserMedia({ video: { facingMode }, audio: false })
      .then(async (opened) => {
        stream = opened;
        video.srcObject = opened;
        await video.play();
        live.hidden = false;
        open.hidden = true;
        element(`${side}-take`, HTMLButtonElement).focus();
      })
      .catch((error: unknown) => failed(`The camera cannot be used: ${(error as Error).message}`));
  });
  element(`${side}-take`, HTMLButtonElement).addEventListener('click', () => {
    createImageBitmap(video)
      .then(taken)
      .catch((error: unknown) => failed(`The camera gave no picture: ${(error as Error).message}`))
      .finally(close);
  });
  element(`${side}-close`, HTMLButtonElement).addEventListener('click', close);
}
