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

function described(trashMs: number): string {
  return trashMs === 0
    ? 'The trash is off. Holm deletes disks at once.'
    : `${durationInWords(trashMs / 1000)}. Items go earlier only if running guests or the log run out of space.`;
}

function typed(trashMs: number): string {
  return trashMs === 0 ? 'off' : exactDuration(trashMs / 1000);
}

export function TrashPolicy(): VNode {
  const query = useQuery('policy', (signal) => read('/v1/policy', { signal }));
  const editable = may('PATCH /v1/policy') && query.data?.trash_ms;
  return (
    <Section
      title="Policy"
      actions={
        editable && (
          <a class="button" href={panelHref('edit-policy')}>
            Edit policy
          </a>
        )
      }
    >
      <Loaded query={query}>
        {({ trash_ms }) =>
          trash_ms ? (
            <Facts facts={{ 'Time in the trash': described(trash_ms.value) }} />
          ) : (
            <Callout
              tone="info"
              text="The cluster has no trash yet. Upgrade all nodes, and then the cluster."
              actions={[{ label: 'Upgrade cluster', page: ['nodes'], form: 'upgrade' }]}
            />
          )
        }
      </Loaded>
      {editable && param('do') === 'edit-policy' && <PolicyPanel presentMs={editable.value} mostMs={editable.most} />}
    </Section>
  );
}

function PolicyPanel({ presentMs, mostMs }: { presentMs: number; mostMs: number }): VNode {
  const [text, setText] = useState(typed(presentMs));
  const seconds = /^\s*off\s*$/i.test(text) ? 0 : parseSeconds(text);
  const trashMs = seconds !== undefined && seconds * 1000 <= mostMs ? seconds * 1000 : undefined;

  async function submit(): Promise<undefined> {
    await write('patch', '/v1/policy', { body: { trash_ms: trashMs } });
    notify('Saved the trash policy.');
  }

  return (
    <FormPanel
      title="Edit trash policy"
      command={holm('cluster policy set', [], {
        trash: trashMs === undefined ? 'DURATION' : typed(trashMs).replace(' ', ''),
      })}
      submitLabel="Save"
      isBlocked={trashMs === undefined || trashMs === presentMs}
      onSubmit={submit}
    >
      <TextField
        label="Time in the trash"
        value={text}
        onChange={setText}
        help="How long the trash keeps deleted and replaced disks in all projects, or `off`. The present items keep their time."
        error={
          trashMs === undefined
            ? `Enter a duration of at most ${durationInWords(mostMs / 1000)}, such as \`12 h\` or \`7 d\`, or enter \`off\`.`
            : undefined
        }
        isFirst
      />
    </FormPanel>
  );
}
