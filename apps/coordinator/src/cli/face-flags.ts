import type { Flag } from '@circlet/common';
import { YUNET } from '../cluster/settings/pinned-files.ts';

export const FACE_FLAGS: readonly Flag[] = [
  {
    name: 'faces',
    help: 'Find and align the main face of each photo; a model remembers it (docs/use/faces.md)',
    keepsFalse: true,
  },
  {
    name: 'detector',
    value: 'FILE',
    help: `ONNX file of the face detector, YuNet; implies --faces; default: ${YUNET.url}`,
  },
];
