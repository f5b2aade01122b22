import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { write } from '../api/client';
import type { Vm } from '../api/types';
import { lastCluster } from '../live/members';
import { PORTS_HELP, portsError, publishedPorts } from '../networks/published-ports';
import { may } from '../session/session';
import { notify } from '../shell/notices';
import { panelHref, param } from '../shell/router';
import { fullName, vmCommand } from '../vms/vm-state';
import { ConfirmPanel } from '../widgets/confirm-panel';
import { TextField } from '../widgets/fields';
import { ButtonLink, Section } from '../widgets/page';
import { FormPanel } from '../widgets/panel';
import { RowAction, Table } from '../widgets/table';

export function PortsSection({ vm }: { vm: Vm }): VNode {
  const canChange = may('PATCH /v1/vms/{vm}', vm);
  const ports = (vm.ports ?? []).flatMap((port) => port.publish ?? []);
  const host =
    !vm.cell && lastCluster.value?.members.find(({ name }) => name === vm.node)?.api_addr.replace(/:\d+$/, '');
  const part = (port: string, index: number): string | undefined => port.split(/[:/]/)[index];
  const closed = canChange && param('do') === 'close-port' && ports.find((port) => port === param('on'));
  return (
    <Section
      title="Published ports"
      actions={canChange && <ButtonLink href={panelHref('publish')} label="Publish port" />}
    >
      {ports.length === 0 ? (
        <p class="card padded muted">None. A published port lets other machines reach a VM on a private network.</p>
      ) : (
        <Table
          label="Published ports"
          rows={ports}
          rowKey={(port) => port}
          columns={[
            {
              title: 'Connect to',
              cell: (port) => (
                <span class="mono">
                  {host ? `${host}:` : 'port '}
                  {part(port, 0)}
                </span>
              ),
            },
            { title: 'Port of the VM', cell: (port) => part(port, 1) },
            { title: 'Protocol', cell: (port) => (part(port, 2) ?? 'tcp').toUpperCase() },
            canChange && {
              title: '',
              cell: (port) => <RowAction verb="Close" name={port} href={panelHref('close-port', port)} />,
            },
          ]}
        />
      )}
      {canChange && param('do') === 'publish' && <PublishPanel vm={vm} />}
      {closed && (
        <ConfirmPanel
          action="Close port"
          isDestructive
          command={vmCommand('vm set', vm, { unpublish: closed })}
          notice={`Closed port ${closed}.`}
          request={() =>
            write('patch', '/v1/vms/{vm}/networks', { path: { vm: vm.id }, body: { unpublish: [closed] } })
          }
        >
          <p>
            Other machines can no longer reach {fullName(vm)} through port {part(closed, 0)}.
          </p>
        </ConfirmPanel>
      )}
    </Section>
  );
}

function PublishPanel({ vm }: { vm: Vm }): VNode {
  const [text, setText] = useState('');
  const ports = publishedPorts(text);
  async function submit(): Promise<undefined> {
    const { warnings } = await write('patch', '/v1/vms/{vm}/networks', {
      path: { vm: vm.id },
      body: { publish_add: ports },
    });
    notify(`Published ${ports.join(', ')}.`, warnings);
  }
  return (
    <FormPanel
      title={`Publish a port of ${fullName(vm)}`}
      command={vmCommand('vm set', vm, { 'publish-add': ports.length > 0 ? ports : 'NODE:GUEST' })}
      submitLabel="Publish"
      onSubmit={submit}
    >
      <TextField
        label="Ports"
        value={text}
        onChange={setText}
        required
        isFirst
        error={portsError(text)}
        help={PORTS_HELP}
      />
    </FormPanel>
  );
}
