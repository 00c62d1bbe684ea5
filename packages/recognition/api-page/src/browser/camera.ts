import { element } from './element.ts';

/** The callbacks of a camera preview, which the user opens, captures and closes with buttons. */
export interface CameraOptions {
  /** The camera to prefer on a phone. The default faces the user. */
  readonly facingMode?: 'user' | 'environment';
  taken(frame: ImageBitmap): void;
  failed(reason: string): void;
}

/** Wires up the camera preview of an image panel. `panelId` is the prefix of its element IDs. */
export function camera(panelId: string, { facingMode = 'user', taken, failed }: CameraOptions): void {
  const open = element(`${panelId}-camera`, HTMLButtonElement);
  const live = element(`${panelId}-live`, HTMLDivElement);
  const video = element(`${panelId}-video`, HTMLVideoElement);
  const switchButton = document.getElementById(`${panelId}-switch`);
  let wanted: MediaTrackConstraints = { facingMode };
  let cameras: MediaDeviceInfo[] = [];
  let stream: MediaStream | null = null;

  function close(): void {
    stream?.getTracks().forEach((track) => track.stop());
    stream = null;
    video.srcObject = null;
    live.hidden = true;
    open.hidden = false;
    open.focus();
  }

  const settings = (): MediaTrackSettings => stream?.getVideoTracks()[0]?.getSettings() ?? {};
  let isStarting = false;
  async function start(): Promise<void> {
    if (isStarting) return;
    isStarting = true;
    try {
      // Many phones cannot run two cameras at once.
      stream?.getTracks().forEach((track) => track.stop());
      video.srcObject = stream = await navigator.mediaDevices.getUserMedia({ video: wanted, audio: false });
      video.dataset['facing'] = settings().facingMode ?? '';
      await video.play();
      cameras = (await navigator.mediaDevices.enumerateDevices()).filter(({ kind }) => kind === 'videoinput');
      if (switchButton !== null) switchButton.hidden = cameras.length < 2;
      live.hidden = false;
      open.hidden = true;
      element(`${panelId}-take`, HTMLButtonElement).focus();
    } catch (error) {
      wanted = { facingMode };
      close();
      failed(`The camera cannot be used: ${(error as Error).message}`);
    } finally {
      isStarting = false;
    }
  }

  // Browsers offer the camera only on localhost and over HTTPS.
  open.hidden = !('mediaDevices' in navigator);
  open.addEventListener('click', () => void start());
  switchButton?.addEventListener('click', () => {
    // A phone lists each of its lenses, so it flips between front and back. A computer cycles through its devices.
    const { facingMode: facing, deviceId } = settings();
    const next = cameras[(cameras.findIndex((device) => device.deviceId === deviceId) + 1) % cameras.length];
    wanted = facing
      ? { facingMode: facing === 'user' ? 'environment' : 'user' }
      : { deviceId: { exact: next?.deviceId ?? '' } };
    void start();
  });
  element(`${panelId}-take`, HTMLButtonElement).addEventListener('click', () => {
    createImageBitmap(video)
      .then(taken)
      .catch((error: unknown) => failed(`The camera gave no picture: ${(error as Error).message}`))
      .finally(close);
  });
  element(`${panelId}-close`, HTMLButtonElement).addEventListener('click', close);
}
