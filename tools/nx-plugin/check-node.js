// The programs and the Nx plugin run this file first, so that an old Node gets one line instead of a stack trace.
if (parseInt(process.versions.node) < 26) {
  console.error(`Circlet needs Node 26 or later, but ${process.execPath} is ${process.version}. Install Node 26.`);
  process.exit(2);
}
