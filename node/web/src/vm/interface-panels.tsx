import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { list, write } from '../api/client';
import type { Port, Vm } from '../api/types';
import { useQuery } from '../live/query';
import { GroupFields } from '../security/group-fields';
import { isAdministrator } from '../session/session';
import { notify } from '../shell/notices';
import { words } from '../text/words';
import { fullName, vmCommand } from '../vms/vm-state';
import { Callout } from '../widgets/callout';
import { choicesOf, SelectField, TextField } from '../widgets/fields';
import { Empty, Loaded } from '../widgets/page';
import { FormPanel } from '../widgets/panel';

export function megabits(bitsPerSecond: number | null | undefined): string {
  return bitsPerSecond ? String(bitsPerSecond / 1e6) : '';
}

export function AttachInterfacePanel({ vm }: { vm: Vm }): VNode {
  const { project } = vm;
  const networks = useQuery(project, (signal) => list('/v1/networks', { project, signal }));
  const [chosen, setChosen] = useState<string>();
  const names = new Set((networks.data ?? []).map((one) => one.name));
  const free = [...names].filter((name) => !vm.ports?.some((port) => port.network === name));
  const network = chosen ?? free[0] ?? '';
  const groups = vm.ports?.find((port) => port.security_groups?.length)?.security_groups;

  async function submit(): Promise<undefined> {
    await write('post', '/v1/vms/{vm}/interfaces', { path: { vm: vm.id }, project, body: { network } });
    notify(`Attaching ${fullName(vm)} to ${network}.`);
  }

  return (
    <FormPanel
      title={`Attach ${fullName(vm)} to a network`}
      command={vmCommand('vm interface attach', vm, {}, [network || 'NETWORK'])}
      submitLabel="Attach interface"
      isBlocked={!network}
      onSubmit={submit}
    >
      <Loaded query={networks}>
        {() =>
          network ? (
            <SelectField
              label="Network"
              value={network}
              choices={choicesOf(free)}
              onChange={setChosen}
              help={
                groups
                  ? `The interface joins these security groups: ${groups.join(', ')}.`
                  : 'The VM has no security group, so the interface passes all connections.'
              }
            />
          ) : (
            <Empty icon="network" title="No other network" text="The VM is on all networks that its project can use." />
          )
        }
      </Loaded>
    </FormPanel>
  );
}

interface Edits {
  groups?: string[];
  ingress?: string;
  egress?: string;
  extra?: string;
}

function limitError(text: string | undefined): string | undefined {
  return !text || /^\d+(\.\d+)?$/.test(text) ? undefined : 'Enter a number, such as `100` or `0.5`.';
}

export function EditInterfacePanel({ vm, port }: { vm: Vm; port: Port }): VNode {
  // The request has only the fields that the user edited, so it keeps a concurrent change of the others.
  const [edits, setEdits] = useState<Edits>({});
  const edit = (change: Edits): void => setEdits((old) => ({ ...old, ...change }));
  const bits = (text: string | undefined): number | undefined =>
    text === undefined ? undefined : Math.round(Number(text) * 1e6);
  const rate = (text: string | undefined): string | undefined =>
    text === undefined ? undefined : Number(text) ? `${text}Mbit` : 'none';
  const extra = edits.extra === undefined ? undefined : words(edits.extra);

  async function submit(): Promise<undefined> {
    await write('patch', '/v1/vms/{vm}/interfaces/{network}', {
      path: { vm: vm.id, network: port.network_id },
      project: vm.project,
      body: {
        security_groups: edits.groups,
        ingress_bits_per_s: bits(edits.ingress),
        egress_bits_per_s: bits(edits.egress),
        extra_addresses: extra,
      },
    });
    notify(`Changed the interface of ${fullName(vm)} on ${port.network}.`);
  }

  const options = {
    'security-group': edits.groups,
    'no-security-groups': edits.groups?.length === 0,
    'ingress-limit': rate(edits.ingress),
    'egress-limit': rate(edits.egress),
    'allow-address': extra,
    'no-extra-addresses': extra?.length === 0,
  };
  return (
    <FormPanel
      title={`Interface on ${port.network}`}
      command={vmCommand('vm interface set', vm, options, [port.network])}
      submitLabel="Save interface"
      isBlocked={Object.keys(edits).length === 0}
      onSubmit={submit}
    >
      {vm.cell ? (
        <TextField
          label="Security groups"
          value={(edits.groups ?? port.security_groups ?? []).join(',')}
          onChange={(text) => edit({ groups: text ? text.split(',').map((name) => name.trim()) : [] })}
          help="Groups of the VM's cell, separated by commas."
        />
      ) : (
        <GroupFields
          project={vm.project}
          value={edits.groups ?? port.security_groups ?? []}
          onChange={(groups) => edit({ groups })}
        />
      )}
      <TextField
        label="Limit towards the guest, in Mbit/s"
        value={edits.ingress ?? megabits(port.ingress_bits_per_s)}
        onChange={(text) => edit({ ingress: text.trim() })}
        error={limitError(edits.ingress)}
        placeholder="No limit"
      />
      <TextField
        label="Limit from the guest, in Mbit/s"
        value={edits.egress ?? megabits(port.egress_bits_per_s)}
        onChange={(text) => edit({ egress: text.trim() })}
        error={limitError(edits.egress)}
        placeholder="No limit"
      />
      {isAdministrator(vm) && (
        <TextField
          label="Extra addresses"
          value={edits.extra ?? (port.extra_addresses ?? []).join(', ')}
          onChange={(text) => edit({ extra: text })}
          help="Addresses or subnets that the guest may also use, for example as a router."
        />
      )}
    </FormPanel>
  );
}

export function DetachInterfacePanel({ vm, port }: { vm: Vm; port: Port }): VNode {
  async function submit(): Promise<undefined> {
    const path = { vm: vm.id, network: port.network_id };
    const { warnings } = await write('delete', '/v1/vms/{vm}/interfaces/{network}', { path, project: vm.project });
    notify(`Detaching ${fullName(vm)} from ${port.network}.`, warnings);
  }
  const published = port.publish?.join(', ');
  return (
    <FormPanel
      title={`Detach ${fullName(vm)} from ${port.network}?`}
      isConfirmation
      isDestructive
      command={vmCommand('vm interface detach', vm, {}, [port.network])}
      submitLabel="Detach interface"
      onSubmit={submit}
    >
      <Callout
        tone="warn"
        text={[
          'The connections of the interface end, and another VM can get its address.',
          published && `These published ports are closed: ${published}.`,
        ]}
      />
    </FormPanel>
  );
}
