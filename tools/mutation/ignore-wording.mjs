// This plugin keeps Stryker from emptying the text of messages, which tests should not repeat. Names, kinds and codes are
// still mutated, and so are the conditions that choose a message.

/** A text of at least four words counts as a message. */
const SENTENCE = /\S+ \S+ \S+ \S+/;

function shouldIgnore({ node }) {
  const texts = {
    StringLiteral: () => node.value,
    TemplateLiteral: () => node.quasis.map(({ value }) => value.raw).join('x'),
  };
  return SENTENCE.test(texts[node.type]?.() ?? '') ? 'It is the wording of a message.' : undefined;
}

export const strykerPlugins = [{ kind: 'Ignore', name: 'wording', value: { shouldIgnore } }];
