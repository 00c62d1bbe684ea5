import type { IncomingMessage } from 'node:http';
import { ApiError } from './responses.ts';

export interface BodyLimits {
  readonly maxBodyBytes: number;
  /** The whole body must arrive within this time. */
  readonly bodyTimeoutMs: number;
}

export function bodyTooLarge({ maxBodyBytes }: BodyLimits): ApiError {
  return new ApiError(
    413,
    `The body is larger than ${maxBodyBytes} bytes. Send smaller images, or raise the server's --max-body.`,
  );
}

/**
 * Reads a request's body, and stops keeping it as soon as a limit is passed.
 *
 * @param onGrowth - Receives the size so far before each chunk is kept, and may refuse it by throwing.
 * @throws ApiError
 */
export function readBody(
  request: IncomingMessage,
  limits: BodyLimits,
  onGrowth: (numBytes: number) => void,
): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    const chunks: Buffer[] = [];
    let numBytes = 0;
    const stop = (error?: Error): void => {
      clearTimeout(timer);
      request.off('data', onData).off('end', stop).off('close', onClose);
      if (error === undefined) resolve(Buffer.concat(chunks));
      else reject(error);
      chunks.length = 0;
    };
    const onData = (chunk: Buffer): void => {
      numBytes += chunk.length;
      try {
        if (numBytes > limits.maxBodyBytes) throw bodyTooLarge(limits);
        onGrowth(numBytes);
        chunks.push(chunk);
      } catch (error) {
        stop(error as Error);
      }
    };
    const onClose = (): void => stop(new ApiError(400, 'The connection closed before the end of the body.'));
    const late = `The body did not arrive within ${limits.bodyTimeoutMs / 1000} s. Send it faster, or raise the server's --body-timeout.`;
    const timer = setTimeout(() => stop(new ApiError(408, late)), limits.bodyTimeoutMs);
    request.on('data', onData).on('end', stop).on('close', onClose);
  });
}
