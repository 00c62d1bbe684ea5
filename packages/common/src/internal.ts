// Helpers for Circlet's other packages. Nothing here is promised to users.
export { nearest } from './nearest.ts';
