import { readFileSync } from 'node:fs';
import type * as SmithyConfig from '@smithy/core/config';
import { expandHome, messageOf } from '@circlet/common';
import { StorageUsageError } from './errors.ts';

/** The user's AWS settings that the AWS CLI obeys, and that the SDK for JavaScript ignores or reads differently. */
export interface AwsSettings {
  /** Undefined for the default profile. */
  readonly profile: string | undefined;
  /** Undefined leaves it to the SDK, which asks an EC2 instance for its own. */
  readonly region: string | undefined;
  /** Undefined unless the user has named a server. */
  readonly endpoint: string | undefined;
  readonly addressingStyle: 'auto' | 'path' | 'virtual';
  readonly requestChecksumCalculation: ChecksumMode;
  readonly responseChecksumValidation: ChecksumMode;
  /** The certificates to trust instead of Node's. */
  readonly ca: Buffer | undefined;
  /** Undefined leaves the search to the SDK. */
  readonly credentials: { accessKeyId: string; secretAccessKey: string; sessionToken?: string } | undefined;
}

type ChecksumMode = 'WHEN_SUPPORTED' | 'WHEN_REQUIRED';
type ConfigFiles = Awaited<ReturnType<typeof SmithyConfig.loadSharedConfigFiles>>;

export const DEFAULT_REGION = 'us-east-1';
const CHECKSUM_MODES = ['WHEN_SUPPORTED', 'WHEN_REQUIRED'] as const;

/** Reads the variables and the parsed `~/.aws` files with the precedence of the AWS CLI. @throws StorageUsageError */
export function awsSettings(env: NodeJS.ProcessEnv, { configFile, credentialsFile }: ConfigFiles): AwsSettings {
  const profileName = env['AWS_PROFILE'] || env['AWS_DEFAULT_PROFILE'] || undefined;
  const section = profileName ?? 'default';
  if (section !== 'default' && (configFile[section] ?? credentialsFile[section]) === undefined) {
    throw new StorageUsageError(
      `The AWS profile '${section}' is in neither the config nor the credentials file. Correct AWS_PROFILE or AWS_CONFIG_FILE.`,
    );
  }
  const profile = { ...configFile[section], ...credentialsFile[section] };
  const setting = (key: string): string | undefined => env[`AWS_${key.toUpperCase()}`] || profile[key];

  const services = profile['services'] === undefined ? {} : configFile[`services.${profile['services']}`];
  if (services === undefined) {
    throw new StorageUsageError(
      `The AWS profile '${section}' names [services ${profile['services']}]. Add that section.`,
    );
  }
  const endpoint =
    setting('ignore_configured_endpoint_urls')?.toLowerCase() === 'true'
      ? undefined
      : env['AWS_ENDPOINT_URL_S3'] || env['AWS_ENDPOINT_URL'] || services['s3.endpoint_url'] || profile['endpoint_url'];
  if (endpoint !== undefined && !(/^https?:\/\//i.test(endpoint) && URL.canParse(endpoint))) {
    throw new StorageUsageError(
      `AWS_ENDPOINT_URL or endpoint_url: expected a URL such as https://HOST, got '${endpoint}'`,
    );
  }

  // Other stores, such as Google's, refuse the SDK's CRC32 headers. The signature's SHA-256 protects an upload without them.
  const isAmazon = endpoint === undefined || /\.(amazonaws\.com(\.cn)?|api\.aws)$/.test(new URL(endpoint).hostname);
  const checksumMode = (key: string): ChecksumMode =>
    oneOf(key, setting(key), CHECKSUM_MODES) ?? (isAmazon ? 'WHEN_SUPPORTED' : 'WHEN_REQUIRED');

  // The AWS CLI prefers the keys in the environment to those of AWS_PROFILE, whereas the SDK would ignore them.
  const {
    AWS_ACCESS_KEY_ID: accessKeyId,
    AWS_SECRET_ACCESS_KEY: secretAccessKey,
    AWS_SESSION_TOKEN: sessionToken,
  } = env;
  return {
    profile: profileName,
    region:
      env['AWS_REGION'] || env['AWS_DEFAULT_REGION'] || profile['region'] || (isAmazon ? undefined : DEFAULT_REGION),
    endpoint,
    addressingStyle: oneOf('addressing_style', profile['s3.addressing_style'], ['auto', 'path', 'virtual']) ?? 'auto',
    requestChecksumCalculation: checksumMode('request_checksum_calculation'),
    responseChecksumValidation: checksumMode('response_checksum_validation'),
    ca: readCertificates(setting('ca_bundle')),
    credentials:
      accessKeyId && secretAccessKey
        ? { accessKeyId, secretAccessKey, ...(sessionToken && { sessionToken }) }
        : undefined,
  };
}

function oneOf<T extends string>(key: string, text: string | undefined, choices: readonly T[]): T | undefined {
  const choice = choices.find((other) => other.toLowerCase() === text?.toLowerCase());
  if (text === undefined || choice !== undefined) return choice;
  throw new StorageUsageError(`The AWS setting ${key}: expected ${choices.join(' or ')}, got '${text}'`);
}

function readCertificates(path: string | undefined): Buffer | undefined {
  try {
    return path === undefined ? undefined : readFileSync(expandHome(path));
  } catch (cause) {
    throw new StorageUsageError(`AWS_CA_BUNDLE or ca_bundle: expected a PEM file (${messageOf(cause)})`, { cause });
  }
}
