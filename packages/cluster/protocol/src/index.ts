export { hostAndPort, isIPv6Address, tcpAddress } from './address.ts';
export { differingArithmetic } from './arithmetic.ts';
export { clockReading, type ClockReading } from './clock-reading.ts';
export {
  decodeControl,
  decodeEnvelope,
  encodeControl,
  PROTOCOL_VERSION,
  REFUSED_FILE,
  type ControlBodies,
  type ControlHead,
  type ControlKind,
  type ControlMessage,
} from './control.ts';
export { ProtocolError, ProtocolMessageError } from './errors.ts';
export {
  formatFlightRecordFile,
  tellsOfTraining,
  type FlightRecordFile,
  type WorkerFlight,
} from './flight-record-file.ts';
export { decodeFrame, encodeFrame, FRAME, FRAME_VERSION, type FrameHeader } from './frame.ts';
export { routeTo } from './host-addresses.ts';
export { MAX_CONTROL_BYTES } from './limits.ts';
export {
  hasTrainedClasses,
  COPIES,
  LEFT_OUT,
  noteOf,
  numLeftOut,
  SCORE_NAMES,
  SAMPLE,
  SELECTION,
  SIMILARITY_QUANTILES,
  STEP_PHASES,
  type StepPhase,
  TRAINED_CLASSES,
} from './names.ts';
export { reportIntervalMs } from './report-interval.ts';
export { readable } from '@circlet/common';
