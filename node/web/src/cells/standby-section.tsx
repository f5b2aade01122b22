import type { VNode } from 'preact';
import { read, write } from '../api/client';
import { useQuery } from '../live/query';
import { notify } from '../shell/notices';
import { panelHref, param } from '../shell/router';
import { holm } from '../text/command';
import { useDraft } from '../widgets/draft';
import { TextField } from '../widgets/fields';
import { ButtonLink, Loaded, Section } from '../widgets/page';
import { FormPanel } from '../widgets/panel';

export function StandbySection({ canChange }: { canChange: boolean }): VNode {
  const query = useQuery('cell-standby', (signal) => read('/v1/cell-standby', { signal }));
  const actions = canChange && <ButtonLink href={panelHref('standby')} label="Set addresses" />;
  return (
    <Section title="Standby addresses" actions={actions}>
      <Loaded query={query}>
        {({ addresses }) => (
          <>
            <p>{addresses.join(', ') || 'None. With one, the cells find this top if you restore it elsewhere.'}</p>
            {canChange && param('do') === 'standby' && <StandbyPanel present={addresses} />}
          </>
        )}
      </Loaded>
    </Section>
  );
}

function StandbyPanel({ present }: { present: string[] }): VNode {
  const { values, bind } = useDraft({ text: present.join(', ') });
  const addresses = values.text.split(/[\s,]+/).filter(Boolean);
  async function submit(): Promise<undefined> {
    await write('put', '/v1/cell-standby', { body: { addresses } });
    notify('Saved the standby addresses.');
  }
  return (
    <FormPanel
      title="Set standby addresses"
      command={holm('cell standby', addresses, { clear: addresses.length === 0 })}
      submitLabel="Save"
      onSubmit={submit}
    >
      <p>The cells keep trying these addresses, and connect to a top that you restore at one of them.</p>
      <TextField label="Addresses" isFirst {...bind('text')} placeholder="top.example.com, 192.0.2.10:7460" />
    </FormPanel>
  );
}
