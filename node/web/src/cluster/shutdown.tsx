import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { dryRun, read, write } from '../api/client';
import { useQuery } from '../live/query';
import { may } from '../session/session';
import { notify } from '../shell/notices';
import { panelHref, param } from '../shell/router';
import { holm } from '../text/command';
import { count, listed } from '../text/units';
import { Callout } from '../widgets/callout';
import { ConfirmPanel } from '../widgets/confirm-panel';
import { CheckField } from '../widgets/fields';
import { ButtonLink, Facts, Loaded, Section } from '../widgets/page';
import { FormPanel } from '../widgets/panel';

function order(groups: string[][]): string {
  return groups.map((names) => listed(names)).join(', then ');
}

export function ShutdownPanel(): VNode {
  const [keepsOn, setKeepsOn] = useState(false);
  const body = { keep_hosts_on: keepsOn };
  const plan = useQuery(String(keepsOn), (signal) => dryRun('/v1/cluster/shutdown', { body, signal }), {
    isPreview: true,
  });
  async function submit(): Promise<undefined> {
    await write('post', '/v1/cluster/shutdown', { body });
    notify('The cluster is shutting down.');
  }
  return (
    <FormPanel
      title="Shut down the cluster"
      isDestructive
      command={holm('cluster shutdown', [], { 'keep-hosts-on': keepsOn })}
      isBlocked={!plan.data}
      submitLabel={`Shut down ${count(plan.data?.to_stop.flat().length ?? 0, 'VM')}`}
      onSubmit={submit}
    >
      <p>Holm shuts down all guests in order. They start again when the hosts have booted.</p>
      <CheckField label="Leave the hosts on" value={keepsOn} onChange={setKeepsOn} />
      <Loaded query={plan}>
        {({ to_stop, powers_off, stays_on, problems }) => (
          <>
            <Facts
              facts={{
                'VMs to stop': order(to_stop) || 'None',
                'Power off': listed(powers_off),
                'Stay on': listed(stays_on),
              }}
            />
            {powers_off.length > 0 && (
              <Callout
                tone="warn"
                text="You cannot switch a host on from this page. Someone must do that at the site."
              />
            )}
            {problems.length > 0 && <Callout tone="warn" text={problems} />}
          </>
        )}
      </Loaded>
    </FormPanel>
  );
}

export function ShutdownStatus(): VNode {
  const query = useQuery('shutdown', (signal) => read('/v1/cluster/shutdown', { signal }), { refreshMs: () => 2000 });
  const canCancel = may('POST /v1/cluster/reboot') && (query.data?.phase === 'stopping' || query.data?.phase === 'off');
  return (
    <Section
      title="Shutdown"
      actions={canCancel && <ButtonLink href={panelHref('cancel-shutdown')} label="Cancel shutdown" />}
    >
      <Loaded query={query}>
        {({ message, problems, to_stop, for_battery }) => (
          <Callout
            tone="warn"
            title={for_battery ? 'The battery of the UPS is low' : undefined}
            text={[message, to_stop.length > 0 && `Still to stop: ${order(to_stop)}.`, ...problems]}
          />
        )}
      </Loaded>
      {canCancel && param('do') === 'cancel-shutdown' && (
        <ConfirmPanel
          action="Cancel shutdown"
          command={holm('cluster shutdown', [], { cancel: true })}
          notice="The shutdown is cancelled."
          request={() => write('delete', '/v1/cluster/shutdown', {})}
        >
          <p>The VMs that the shutdown has stopped start again.</p>
        </ConfirmPanel>
      )}
    </Section>
  );
}
