// The programs and the Nx plugin run this file first, so that an old Node gets one line instead of a stack trace.
// Bun and Deno report the version of a Node that they imitate.
if (parseInt(process.versions.node) < 26 && !process.versions.bun && !process.versions.deno) {
  console.error(`Circlet needs Node 26 or later, but ${process.execPath} is ${process.version}. Install Node 26.`);
  process.exit(2);
}
