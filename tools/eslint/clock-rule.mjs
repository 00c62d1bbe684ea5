// Keeps the wall clock out of durations, rates and timeouts, because a time service may step it.

const NEW_DATE = "NewExpression[callee.name='Date'][arguments.length=0]";
const TIMESTAMP = "CallExpression[callee.name='timestampMs']";

const SELECTORS = [
  "MemberExpression[object.name='Date'][property.name='now']",
  `MemberExpression[property.name=/^(getTime|valueOf)$/] > ${NEW_DATE}`,
  `:matches(UnaryExpression, CallExpression[callee.name='Number']) > ${NEW_DATE}`,
  `BinaryExpression[operator=/^([-+]|[<>]=?)$/] > ${TIMESTAMP}`,
];

export const monotonicClock = {
  meta: {
    messages: {
      wallClock:
        "The wall clock may jump. Measure time with performance.now(), or take a clock from '@circlet/common/internal/clocks'.",
    },
  },
  create: (context) =>
    Object.fromEntries(
      SELECTORS.map((selector) => [selector, (node) => context.report({ node, messageId: 'wallClock' })]),
    ),
};
