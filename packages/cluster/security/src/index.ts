// Authenticates a job's ZeroMQ messages (frames) and HTTP servers (pages). A stranger is a peer that was rejected.
export { type Admit, allowList, passwordList, passwordOptions } from './allow-list.ts';
export { type ConnectionWatch, watchConnections } from './connection-watch.ts';
export { SecurityError } from './errors.ts';
export { frameSealer, SEAL_BYTES, type SealInspector, sealInspector, unsealed } from './frame-seal.ts';
export { heartbeat } from './heartbeat.ts';
export { decodeJoinToken, encodeJoinToken, type JoinToken } from './join-token.ts';
export { commonSecret, isPublicKey, type KeyPair, newKeyPair } from './keys.ts';
export { isLoopback } from '@circlet/common/internal';
export { SECURITY_MODES, type SecurityMode } from './mode.ts';
export {
  type Page,
  type PageHandler,
  type PageOptions,
  type PageRoutes,
  type ResourceRoute,
  servePage,
} from './http/guard.ts';
export { type AllowedOrigins, allowedOrigins } from './http/origins.ts';
export { type PageAction } from './http/actions.ts';
export { type PageAccess, pageAccess, type PageFlags, pageWarning, readOnlyToken } from './http/access.ts';
export { readPrivateFile, writePrivateFile } from './private-file.ts';
export {
  countStrangers,
  type OnStranger,
  STRANGER_REASONS,
  type StrangerReason,
  strangerSentence,
} from './stranger.ts';
export { type JobKeys, type MintedToken, newJobKeys, tokenMint } from './token-mint.ts';
