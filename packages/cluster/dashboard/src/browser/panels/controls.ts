import { byId, element } from '../element.ts';
import { isOver, type PageState } from '../page-state.ts';
import { authorised, type PageToken } from '../token.ts';
import type { WorkerFacts } from '../../feed/messages.ts';

/** A dialog that confirms an action. Its button is labelled `yes`, and posts `body` to the URL `path`. */
interface Confirmation {
  readonly title: string;
  readonly text: string;
  readonly yes: string;
  readonly path: string;
  readonly body: Readonly<Record<string, string>>;
}

export interface Controls {
  show(page: PageState): void;
  drain(worker: WorkerFacts): void;
  /** Asks for the token for viewing the page. `problem` says why the last token failed, and is empty at first. */
  unlock(problem: string, tokenFile: string, onToken: () => void): void;
}

export const NOT_THE_TOKEN = 'That is not the token of this run.';

/**
 * Creates the buttons that stop the run, save a checkpoint or drain a worker. Each asks for confirmation and needs the
 * run's access token.
 */
export function controls(token: PageToken, announce: (text: string) => void): Controls {
  const dialog = byId('ask') as HTMLDialogElement;
  let tokenFile = '';
  let isLocked = false;
  let hasBegun = false;
  // Escape closes any dialog, so it is reopened while the page is locked.
  dialog.addEventListener('close', () => {
    if (isLocked) dialog.showModal();
  });
  const button = (text: string, question: () => Confirmation): HTMLButtonElement => {
    const created = element('button', { type: 'button', disabled: true }, text);
    created.addEventListener('click', () => ask(question()));
    return created;
  };
  const checkpoint = button('Checkpoint now', () => ({
    title: 'Save a checkpoint now?',
    text: 'All workers save together after this step. Training continues while the checkpoint is written.',
    yes: 'Save it',
    path: 'actions/checkpoint',
    body: {},
  }));
  const stop = button('Stop after this step', () => ({
    title: 'Stop the run?',
    text: hasBegun
      ? 'The run ends after this step and saves a checkpoint, from which you can resume.'
      : 'Training has not begun, so the run ends without a new checkpoint.',
    yes: 'Stop it',
    path: 'actions/stop',
    body: {},
  }));
  byId('controls').append(checkpoint, stop);

  const tokenField = (): { field: HTMLElement; input: HTMLInputElement } => {
    const input = element('input', { type: 'password', id: 'ask-token', autocomplete: 'off', spellcheck: 'false' });
    const hint =
      tokenFile === ''
        ? ["Use the token that this dashboard's readers were given (--metrics-token-file)."]
        : ["Print it on the run's host: ", element('code', {}, `cat ${tokenFile}`)];
    const label = element('label', { for: 'ask-token' }, 'Run token');
    return {
      field: element('div', { class: 'field' }, label, input, element('p', { class: 'aside' }, ...hint)),
      input,
    };
  };
  const open = (title: string, children: readonly Node[], focus: HTMLElement): void => {
    dialog.replaceChildren(element('h2', { id: 'ask-title' }, title), ...children);
    if (!dialog.open) dialog.showModal();
    focus.focus();
  };
  const ask = (question: Confirmation, problem = ''): void => {
    const { field, input } = tokenField();
    const needsToken = token.value === null;
    const no = element('button', { type: 'button', class: 'quiet' }, 'Cancel');
    const yes = element('button', { type: 'submit' }, question.yes);
    no.addEventListener('click', () => dialog.close());
    const form = element(
      'form',
      {},
      element('p', {}, question.text),
      ...(needsToken ? [field] : []),
      element('p', { class: 'problem', role: 'alert' }, problem),
      element('div', { class: 'row' }, no, yes),
    );
    form.addEventListener('submit', (event) => {
      event.preventDefault();
      if (needsToken && input.value.trim() === '') return input.focus();
      if (needsToken) token.set(input.value.trim());
      yes.disabled = true;
      void send(question);
    });
    open(question.title, [form], needsToken ? input : no);
  };
  const send = async (question: Confirmation): Promise<void> => {
    let status = 0;
    let text = 'the coordinator does not answer; try again later';
    try {
      const response = await fetch(question.path, {
        method: 'POST',
        headers: { 'content-type': 'application/json', ...authorised(token.value) },
        body: JSON.stringify(question.body),
      });
      status = response.status;
      text = (await response.text()).trim();
    } catch {
      // `text` already says that the coordinator does not answer.
    }
    if (status === 401) {
      token.set(null);
      ask(question, NOT_THE_TOKEN);
    } else if (status === 200) {
      dialog.close();
      announce(text);
    } else {
      ask(question, text);
    }
  };
  return {
    show({ live }) {
      if (live === null) return;
      tokenFile = live.tokenFile;
      hasBegun = live.run !== null;
      const { phase, stopping } = live.status;
      checkpoint.disabled = phase !== 'training' || stopping;
      stop.disabled = stopping || isOver(phase);
    },
    drain(worker) {
      ask({
        title: `Drain rank ${worker.rank}?`,
        text:
          `The worker on ${worker.host} (pid ${worker.pid}) leaves after this step, ` +
          'and the others continue without it. No step is lost.',
        yes: 'Drain it',
        path: 'actions/drain',
        body: { id: worker.id },
      });
    },
    unlock(problem, file, onToken) {
      tokenFile = file;
      const { field, input } = tokenField();
      const form = element(
        'form',
        {},
        element('p', {}, "Enter the run's token to see this dashboard."),
        field,
        element('p', { class: 'problem', role: 'alert' }, problem),
        element('div', { class: 'row' }, element('button', { type: 'submit' }, 'Unlock')),
      );
      form.addEventListener('submit', (event) => {
        event.preventDefault();
        if (input.value.trim() === '') return;
        token.set(input.value.trim());
        isLocked = false;
        dialog.close();
        onToken();
      });
      isLocked = true;
      open('This dashboard is locked', [form], input);
    },
  };
}
