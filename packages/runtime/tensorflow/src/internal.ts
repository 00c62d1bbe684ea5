// Helpers for Circlet's other packages, which load no TensorFlow. Nothing here is promised to users.
export { hasRuntime } from './install/location.ts';
