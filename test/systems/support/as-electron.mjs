// Loaded with --import, this gives Node the two limits of Electron that concern Circlet. Electron itself is on no registry.
import koffi from 'koffi';

// Without the variable, a child of `process.execPath` is the application again, and does not run its script.
process.env.APPLICATION_PID ??= String(process.pid);
if (process.env.APPLICATION_PID !== String(process.pid) && !process.env.ELECTRON_RUN_AS_NODE) process.exit(70);

process.versions.electron = '38.0.0';
koffi.view = () => {
  throw new Error('External buffers are not allowed');
};
