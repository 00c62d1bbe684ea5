// In a thread that is used again, the previous fault must not act while the next run collects its tests.
if ('__stryker__' in globalThis) globalThis.__stryker__.activeMutant = undefined;
