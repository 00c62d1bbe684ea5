export { nearest } from '@circlet/common/internal';
