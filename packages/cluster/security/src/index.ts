// Authenticates a job's ZeroMQ messages (frames) and HTTP servers (pages). A stranger is a peer that was rejected.
export {
  type Admit,
  type AllowList,
  allowList,
  passwordList,
  type PasswordListOptions,
  passwordOptions,
} from './allow-list.ts';
export { type ConnectionWatch, watchConnections } from './connection-watch.ts';
export { JoinTokenError, PageOptionsError, SecurityError } from './errors.ts';
export {
  type FrameSealer,
  frameSealer,
  SEAL_BYTES,
  type SealInspector,
  sealInspector,
  unsealed,
} from './frame-seal.ts';
export { heartbeat, type HeartbeatOptions } from './heartbeat.ts';
export { decodeJoinToken, encodeJoinToken, type JoinToken } from './join-token.ts';
export { commonSecret, isPublicKey, type KeyPair, newKeyPair } from './keys.ts';
export { isLoopback } from '@circlet/common/internal';
export { SECURITY_MODES, type SecurityMode } from './mode.ts';
export {
  type OpenRoute,
  type Page,
  type PageHandler,
  type PageLimits,
  type PageOptions,
  type PageRoutes,
  type ResourceRoute,
  servePage,
} from './http/guard.ts';
export { type AllowedOrigins, allowedOrigins } from './http/origins.ts';
export { type PageAction } from './http/actions.ts';
export { type PageAccess, pageAccess, type PageFlags, pageWarning, readOnlyToken } from './http/access.ts';
export { type PrivateFile, readPrivateFile, writePrivateFile } from './private-file.ts';
// Released programs import these handlers from here.
export { registryPage, registryText, textPage } from '@circlet/common/http';
export {
  countStrangers,
  type OnStranger,
  STRANGER_REASONS,
  type StrangerReason,
  strangerSentence,
} from './stranger.ts';
export { type JobKeys, type MintedToken, newJobKeys, type TokenMint, tokenMint } from './token-mint.ts';
