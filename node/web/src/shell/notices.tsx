import { signal } from '@preact/signals';
import type { VNode } from 'preact';
import type { Problem } from '../api/problem';
import { Icon } from '../widgets/icon';
import { type Action, NextActions } from '../widgets/next-actions';
import { Prose } from '../widgets/prose';

const SHOW_MS = 6000;

interface Notice {
  tone: 'good' | 'warn' | 'bad';
  lines: string[];
  actions?: Action[];
}

const notices = signal<Notice[]>([]);

function dismiss(notice: Notice): void {
  notices.value = notices.value.filter((other) => other !== notice);
}

export function clearNotices(): void {
  notices.value = [];
}

/** Reports a result. With warnings, it stays until the user dismisses it. */
export function notify(text: string, warnings: string[] = []): void {
  const notice: Notice = { tone: warnings.length > 0 ? 'warn' : 'good', lines: [text, ...warnings] };
  notices.value = [...notices.value, notice];
  if (warnings.length === 0) setTimeout(() => dismiss(notice), SHOW_MS);
}

export function notifyFailure(text: string, ...details: (string | null | undefined)[]): void {
  notices.value = [...notices.value, { tone: 'bad', lines: [text, ...details.flatMap((line) => line || [])] }];
}

export function notifyProblem(text: string, { message, hint, actions }: Problem): void {
  notices.value = [...notices.value, { tone: 'bad', lines: [text, message].concat(hint || []), actions }];
}

export function Notices(): VNode {
  return (
    <section class="notices" aria-label="Notifications" aria-live="polite">
      {notices.value.map((notice) => (
        <div key={notice} class={`notice ${notice.tone}`}>
          <Icon name={notice.tone} />
          <div>
            {notice.lines.map((line) => (
              <p key={line}>
                <Prose text={line} />
              </p>
            ))}
            <NextActions actions={notice.actions} />
          </div>
          <button type="button" class="icon-button" aria-label="Dismiss" onClick={() => dismiss(notice)}>
            <Icon name="close" />
          </button>
        </div>
      ))}
    </section>
  );
}
