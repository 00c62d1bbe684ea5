import { createHash, timingSafeEqual } from 'node:crypto';

/** A random token of 16 characters cannot be guessed at the server's rate limit. */
export const MIN_BEARER_LENGTH = 16;

/** Returns a function that checks in constant time whether an Authorization header has the token. */
export function bearerCheck(token: string): (header: string | undefined) => boolean {
  const expected = digest(token);
  return (header) => {
    const [, given = ''] = /^Bearer +(\S+) *$/i.exec(header ?? '') ?? [];
    return timingSafeEqual(digest(given), expected);
  };
}

/** Hashing gives both sides of the comparison the same length. */
function digest(text: string): Buffer {
  return createHash('sha256').update(text).digest();
}
