/** These limits apply in tests that are not about time, so that a stalled process does not time out its own request. */
export const PATIENT_LIMITS = { headerMs: 100_000, requestMs: 100_000, idleMs: 100_000 } as const;
