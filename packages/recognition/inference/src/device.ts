export { selectDevice, type SelectedDevice, selectedDevice, type SelectOptions } from '@circlet/tensorflow/hardware';
