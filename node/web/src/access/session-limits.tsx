import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { read, write } from '../api/client';
import { useQuery } from '../live/query';
import { may } from '../session/session';
import { notify } from '../shell/notices';
import { panelHref, param } from '../shell/router';
import { holm } from '../text/command';
import { durationInWords, exactDuration, parseSeconds } from '../text/durations';
import { Callout } from '../widgets/callout';
import { TextField } from '../widgets/fields';
import { Facts, Loaded, Section } from '../widgets/page';
import { FormPanel } from '../widgets/panel';

const PANEL = 'session-limits';
const INVALID = 'Enter a duration such as `15 min` or `8 h`, or enter `off`.';

function described(limitS?: number | null): string {
  return limitS ? durationInWords(limitS) : 'Off';
}

function typed(limitS?: number | null): string {
  return limitS ? exactDuration(limitS) : 'off';
}

/** Returns null for no limit, and undefined for an invalid text. */
function parseLimit(text: string): number | null | undefined {
  if (/^\s*(off|0)\s*$/i.test(text)) return null;
  return parseSeconds(text) || undefined;
}

function argument(limitS?: number | null): string {
  return limitS === undefined ? 'DURATION' : typed(limitS).replace(' ', '');
}

export function SessionLimits(): VNode {
  const query = useQuery('session-limits', (signal) => read('/v1/session-limits', { signal }));
  const editable = may('PUT /v1/session-limits') && query.data;
  return (
    <Section
      title="Sessions"
      actions={
        editable && (
          <a class="button" href={panelHref(PANEL)}>
            Edit limits
          </a>
        )
      }
    >
      <Loaded query={query}>
        {({ idle_s, total_s }) => (
          <Facts facts={{ 'Idle limit': described(idle_s), 'Total limit': described(total_s) }} />
        )}
      </Loaded>
      {editable && param('do') === PANEL && (
        <LimitsPanel idle={typed(editable.idle_s)} total={typed(editable.total_s)} />
      )}
    </Section>
  );
}

function LimitsPanel(present: { idle: string; total: string }): VNode {
  const [idle, setIdle] = useState(present.idle);
  const [total, setTotal] = useState(present.total);
  const [idle_s, total_s] = [idle, total].map(parseLimit);

  async function submit(): Promise<undefined> {
    await write('put', '/v1/session-limits', { body: { idle_s, total_s } });
    notify('Saved the session limits.');
  }

  return (
    <FormPanel
      title="Edit session limits"
      command={holm('access sessions set', [], { idle: argument(idle_s), total: argument(total_s) })}
      submitLabel="Save"
      isBlocked={idle_s === undefined || total_s === undefined}
      onSubmit={submit}
    >
      <TextField
        label="Idle limit"
        value={idle}
        onChange={setIdle}
        help="A browser is signed out after this time without input. Enter `off` for no limit."
        error={idle_s === undefined ? INVALID : undefined}
        isFirst
      />
      <TextField
        label="Total limit"
        value={total}
        onChange={setTotal}
        help="A browser is signed out this long after its sign-in. Enter `off` for no limit."
        error={total_s === undefined ? INVALID : undefined}
      />
      <Callout
        tone="info"
        text="The limits also apply to existing sessions and their consoles, but not to `holm ui`."
      />
    </FormPanel>
  );
}
