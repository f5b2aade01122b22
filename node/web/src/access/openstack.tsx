import type { VNode } from 'preact';
import { read, write } from '../api/client';
import { useQuery } from '../live/query';
import { notify } from '../shell/notices';
import { panelHref, param } from '../shell/router';
import { holm } from '../text/command';
import { Badge } from '../widgets/badge';
import { Callout } from '../widgets/callout';
import { Copyable } from '../widgets/copyable';
import { Loaded, Section } from '../widgets/page';
import { FormPanel } from '../widgets/panel';

export function OpenStack({ isClosed }: { isClosed: boolean }): VNode {
  const query = useQuery('openstack', (signal) => read('/v1/openstack', { signal }));
  const isEnabled = query.data?.enabled;
  const panel = param('do');
  return (
    <Section
      title="OpenStack API"
      actions={
        query.data && (
          <a class="button" href={panelHref(isEnabled ? 'disable-openstack' : 'enable-openstack')}>
            {isEnabled ? 'Turn off' : 'Turn on'}
          </a>
        )
      }
    >
      <Loaded query={query}>
        {({ enabled }) => (
          <div class="card padded stack">
            <p>
              <Badge label={enabled ? 'on' : 'off'} tone={enabled ? 'good' : 'neutral'} /> OpenStack clients, such as
              Ansible and Terraform, {enabled ? 'can' : 'cannot'} use this cluster.
            </p>
            {enabled && <ClientSettings isClosed={isClosed} />}
          </div>
        )}
      </Loaded>
      {panel === 'enable-openstack' && <SwitchPanel enabled />}
      {panel === 'disable-openstack' && <SwitchPanel enabled={false} />}
    </Section>
  );
}

function ClientSettings({ isClosed }: { isClosed: boolean }): VNode {
  const cluster = useQuery('cluster', (signal) => read('/v1/cluster', { signal }));
  return (
    <>
      <Loaded query={cluster}>
        {({ members }) => {
          // Behind `holm ui`, the address of the page is not the address of a node.
          const member =
            members.find((one) => one.api_addr === location.host) ?? members.find((one) => one.role !== 'learner');
          const url = `${isClosed ? 'https' : 'http'}://${member?.api_addr}/identity/v3`;
          return member && <Copyable label="Auth URL" text={url} />;
        }}
      </Loaded>
      <Copyable label="Command that creates a token and prints a clouds.yaml" text={holm('openstack config')} />
    </>
  );
}

function SwitchPanel({ enabled }: { enabled: boolean }): VNode {
  const verb = enabled ? 'Turn on' : 'Turn off';

  async function submit(): Promise<undefined> {
    await write('put', '/v1/openstack', { body: { enabled } });
    notify(`The OpenStack API is ${enabled ? 'on' : 'off'}.`);
  }

  return (
    <FormPanel
      title={`${verb} the OpenStack API?`}
      isConfirmation
      isDestructive={!enabled}
      command={holm(enabled ? 'openstack enable' : 'openstack disable')}
      submitLabel={verb}
      onSubmit={submit}
    >
      {enabled ? (
        <p>Every node will serve it on the port of the REST API. Roles, projects and quotas apply as usual.</p>
      ) : (
        <Callout tone="warn" text="This ends the logins of all OpenStack clients. VMs and access tokens are kept." />
      )}
    </FormPanel>
  );
}
