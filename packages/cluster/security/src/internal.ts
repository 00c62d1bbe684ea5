// Helpers for Circlet's other packages. Nothing here is promised to users.
export { bearerCheck } from './http/bearer-token.ts';
export { surviveOutages } from './heartbeat.ts';
export { type PageToken, pageToken } from './http/page-token.ts';
export { joinTokenPath, tokenFolder } from './private-file.ts';
