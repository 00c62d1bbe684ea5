// This entry point finds and aligns faces. The caller runs the detector's network, so TensorFlow is not loaded here.
export { decodePixels } from '../image/decode.ts';
export { isLargePhoto, maybeDecodeSandboxed } from '../image/small-jpeg.ts';
export { alignedFace } from '../transforms/align/align-face.ts';
export { faceSharpness } from './sharpness.ts';
export { smoothWarp } from '../transforms/warp.ts';
export { type Detector, FACE_RULES_VERSION, findFaces, severalFacesWarning } from './find-faces.ts';
export { type DoubtfulPhoto, type FaceDataset, type FaceOptions, withFaces } from './with-faces.ts';
export { areaOf, type Face, sharedArea, yunetFaces, yunetOutputLengths } from './yunet.ts';
export { type DetectorFile, detectorFileOf, readDetector } from './detector-file.ts';
