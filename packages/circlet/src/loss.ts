// This is `circlet/loss`, which needs only tfjs-core and also runs in a browser.
export * from '@circlet/loss';
