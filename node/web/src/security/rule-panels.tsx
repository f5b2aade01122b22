import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { write } from '../api/client';
import type { SecurityGroup, SecurityRule } from '../api/types';
import { notify } from '../shell/notices';
import { holm } from '../text/command';
import { words } from '../text/words';
import { Callout } from '../widgets/callout';
import { type Choice, choicesOf, SelectField, TextField } from '../widgets/fields';
import { FormPanel } from '../widgets/panel';

export function otherEnd({ remote_subnet, remote_group, family }: SecurityRule): string {
  const version = family ? ` (${family === 'ipv4' ? 'IPv4' : 'IPv6'})` : '';
  return remote_subnet ?? `${remote_group ? `Group ${remote_group}` : 'Any address'}${version}`;
}

export function AllowPanel({ group, groups }: { group: SecurityGroup; groups: SecurityGroup[] }): VNode {
  const { id, name, project } = group;
  const [direction, setDirection] = useState<SecurityRule['direction']>('ingress');
  const [protocol, setProtocol] = useState('tcp');
  const [portList, setPortList] = useState('');
  // `subnet`, `any`, or the id of a group.
  const [remote, setRemote] = useState('subnet');
  const [subnet, setSubnet] = useState('');
  const [description, setDescription] = useState('');
  const others = groups.filter((other) => other.project === project);
  const remoteGroup = others.find((other) => other.id === remote);
  const hasPorts = protocol === 'tcp' || protocol === 'udp';
  const ports = hasPorts ? words(portList) : [];

  async function submit(): Promise<undefined> {
    const add_rules = (ports.length > 0 ? ports : [undefined]).map((range) => ({
      direction,
      protocol: protocol || undefined,
      ports: range,
      remote_subnet: remote === 'subnet' ? subnet : undefined,
      remote_group: remote === 'subnet' || remote === 'any' ? undefined : remote,
      description,
    }));
    await write('patch', '/v1/security-groups/{group}', { path: { group: id }, project, body: { add_rules } });
    notify(`Changed the rules of ${name}.`);
  }

  return (
    <FormPanel
      title={`Add a rule to ${name}`}
      command={holm('security-group allow', [name], {
        [direction === 'ingress' ? 'from' : 'to']:
          remote === 'subnet' ? subnet || 'SUBNET' : (remoteGroup?.name ?? remote),
        protocol,
        port: ports,
        description,
        project,
      })}
      submitLabel="Add rule"
      onSubmit={submit}
    >
      <SelectField
        label="Direction"
        value={direction}
        choices={[
          ['ingress', 'Incoming connections'],
          ['egress', 'Outgoing connections'],
        ]}
        onChange={setDirection}
      />
      <SelectField
        label="Other end"
        value={remote}
        choices={[
          ['subnet', 'An address or a subnet'],
          ...others.map((other): Choice<string> => [other.id, `Group ${other.name}`]),
          ['any', 'Any address'],
        ]}
        onChange={setRemote}
      />
      {remote === 'subnet' && (
        <TextField
          label="Address or subnet"
          value={subnet}
          onChange={(text) => setSubnet(text.trim())}
          help="For example, `192.168.1.0/24`."
          required
        />
      )}
      <SelectField
        label="Protocol"
        value={protocol}
        choices={[...choicesOf(['tcp', 'udp', 'icmp']), ['', 'All protocols']]}
        onChange={setProtocol}
      />
      {hasPorts && (
        <TextField
          label="Ports"
          value={portList}
          onChange={setPortList}
          placeholder="All ports"
          help="For example, `443, 8000-8100`."
        />
      )}
      <TextField label="Description" value={description} onChange={setDescription} />
    </FormPanel>
  );
}

export function RevokePanel({ group, rule }: { group: SecurityGroup; rule: SecurityRule }): VNode {
  const { id, name, project } = group;

  async function submit(): Promise<undefined> {
    const body = { remove_rules: [rule.number] };
    await write('patch', '/v1/security-groups/{group}', { path: { group: id }, project, body });
    notify(`Removed rule ${rule.number} of ${name}.`);
  }

  return (
    <FormPanel
      title={`Remove rule ${rule.number} of ${name}?`}
      isConfirmation
      isDestructive
      command={holm('security-group revoke', [name, String(rule.number)], { project })}
      submitLabel="Remove rule"
      onSubmit={submit}
    >
      <Callout tone="warn" text="Open connections that only this rule allows end at once." />
    </FormPanel>
  );
}
