import type { VNode } from 'preact';
import { read } from '../api/client';
import type { Port, Vm } from '../api/types';
import { useQuery } from '../live/query';
import { may } from '../session/session';
import { panelHref, param } from '../shell/router';
import { allows } from '../vms/vm-state';
import { Empty, Section } from '../widgets/page';
import { RowAction, Table } from '../widgets/table';
import { AttachLink } from './attach-link';
import { AttachInterfacePanel, DetachInterfacePanel, EditInterfacePanel, megabits } from './interface-panels';
import { PortsSection } from './ports-section';

function limits({ ingress_bits_per_s, egress_bits_per_s }: Port): string {
  const incoming = ingress_bits_per_s && `${megabits(ingress_bits_per_s)} Mbit/s in`;
  const outgoing = egress_bits_per_s && `${megabits(egress_bits_per_s)} Mbit/s out`;
  return [incoming, outgoing].filter(Boolean).join(', ') || 'None';
}

/** `reported` has the addresses from the guest's agent, which matter if the LAN's router assigns them. */
function addresses(port: Port, reported: string[] = []): VNode[] | string {
  const all = [port.ip ?? reported, port.ip6, port.extra_addresses].flatMap((address) => address ?? []);
  if (all.length === 0) return 'From your router. Look it up there by the MAC address.';
  return all.map((address) => (
    <p key={address} class="mono">
      {address}
    </p>
  ));
}

export function NetworkTab({ vm }: { vm: Vm }): VNode {
  const canChange = may('PATCH /v1/vms/{vm}', vm);
  const ports = vm.ports ?? [];
  const asksGuest = may('GET /v1/vms/{vm}/guest', vm) && vm.status === 'ACTIVE' && ports.some(({ ip }) => !ip);
  // Most guests have no agent, so a failure is not shown.
  const guest = useQuery(
    asksGuest ? vm.id : null,
    (signal) => read('/v1/vms/{vm}/guest', { path: { vm: vm.id }, signal }).catch(() => undefined),
    { isPreview: true },
  );
  const chosen = canChange && ports.find((port) => port.network_id === param('on'));
  return (
    <>
      <Section
        title="Interfaces"
        actions={
          canChange &&
          allows(vm, 'attach') && <AttachLink vm={vm} tab="network" form="attach-interface" label="Attach interface" />
        }
      >
        {ports.length === 0 ? (
          <Empty icon="network" title="No interfaces" text="This VM is not connected to any network." />
        ) : (
          <Table
            label="Interfaces"
            rows={ports}
            rowKey={(port) => port.network_id}
            columns={[
              { title: 'Network', cell: (port) => <span class="name">{port.network}</span> },
              {
                title: 'Addresses',
                cell: (port) => addresses(port, guest.data?.interfaces.find(({ mac }) => mac === port.mac)?.addresses),
              },
              { title: 'MAC', cell: (port) => <span class="mono">{port.mac}</span> },
              { title: 'Security groups', cell: (port) => port.security_groups?.join(', ') || 'None, so all is open' },
              { title: 'Limits', cell: limits },
              canChange && {
                title: '',
                cell: ({ network, network_id }) => (
                  <>
                    <RowAction verb="Edit" name={network} href={panelHref('edit-interface', network_id)} />{' '}
                    {allows(vm, 'detach') && (
                      <RowAction verb="Detach" name={network} href={panelHref('detach-interface', network_id)} />
                    )}
                  </>
                ),
              },
            ]}
          />
        )}
      </Section>
      {ports.length > 0 && <PortsSection vm={vm} />}
      {canChange && param('do') === 'attach-interface' && <AttachInterfacePanel vm={vm} />}
      {chosen && param('do') === 'edit-interface' && <EditInterfacePanel vm={vm} port={chosen} />}
      {chosen && param('do') === 'detach-interface' && <DetachInterfacePanel vm={vm} port={chosen} />}
    </>
  );
}
