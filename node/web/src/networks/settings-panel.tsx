import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { write } from '../api/client';
import type { Network } from '../api/types';
import { isAdministrator } from '../session/session';
import { notify } from '../shell/notices';
import { holm } from '../text/command';
import { words } from '../text/words';
import { CheckField, TextField } from '../widgets/fields';
import { FormPanel } from '../widgets/panel';

function onOff(value: boolean | undefined): string | undefined {
  return value === undefined ? undefined : value ? 'on' : 'off';
}

interface Settings {
  ipv6: boolean;
  encrypted: boolean;
  isolated: boolean;
  allow: string;
  domain: string;
  resolvers: string;
}

function without(all: string[], others: string[]): string[] | undefined {
  const rest = all.filter((one) => !others.includes(one));
  return rest.length > 0 ? rest : undefined;
}

function settingsOf(network: Network): Settings {
  return {
    isolated: Boolean(network.isolated),
    allow: (network.allow ?? []).join(', '),
    ipv6: Boolean(network.subnet6),
    encrypted: Boolean(network.encrypted),
    domain: network.domain ?? '',
    resolvers: (network.resolvers ?? []).join(', '),
  };
}

export function NetworkSettingsPanel({ network }: { network: Network }): VNode {
  const { id, name, project } = network;
  // The request has only the fields that the user edited, so it keeps a concurrent change of the others.
  const [edits, setEdits] = useState<Partial<Settings>>({});
  const draft = { ...settingsOf(network), ...edits };
  const edit = (change: typeof edits): void => setEdits((old) => ({ ...old, ...change }));
  const [allowed] = useState(network.allow ?? []);
  const [endsConnections, setEndsConnections] = useState(false);
  const isSwitching = edits.isolated === true && !network.isolated;
  const wanted = edits.allow === undefined ? allowed : words(edits.allow);
  const body = {
    ...edits,
    resolvers: edits.resolvers === undefined ? undefined : words(edits.resolvers),
    allow: without(wanted, allowed),
    revoke: without(allowed, wanted),
    end_connections: (isSwitching && endsConnections) || undefined,
  };

  async function submit(): Promise<undefined> {
    const { warnings } = await write('patch', '/v1/networks/{network}', { path: { network: id }, project, body });
    notify(`Changed network ${name}.`, warnings);
  }

  return (
    <FormPanel
      title={`Settings of network ${name}`}
      command={holm('network set', [name], {
        ipv6: onOff(body.ipv6),
        encryption: onOff(body.encrypted),
        isolation: onOff(body.isolated),
        allow: body.allow,
        revoke: body.revoke,
        'end-connections': body.end_connections,
        domain: body.domain,
        'default-domain': body.domain === '',
        resolver: body.resolvers,
        'default-resolvers': body.resolvers?.length === 0,
        project,
      })}
      submitLabel="Save settings"
      isBlocked={Object.keys(edits).length === 0}
      onSubmit={submit}
    >
      <TextField
        label="Search domain"
        value={draft.domain}
        onChange={(text) => edit({ domain: text.trim() })}
        isFirst
      />
      <TextField
        label="DNS servers"
        value={draft.resolvers}
        onChange={(resolvers) => edit({ resolvers })}
        placeholder="Those of each node"
        help="Up to three addresses, separated by commas."
      />
      {network.kind === 'nat' && (
        <>
          <CheckField label="IPv6" value={draft.ipv6} onChange={(ipv6) => edit({ ipv6 })} />
          <CheckField
            label="Encrypt the traffic between nodes"
            value={draft.encrypted}
            onChange={(encrypted) => edit({ encrypted })}
            help="This needs a closed cluster and WireGuard. It lowers the MTU, so restart the running VMs afterwards."
          />
        </>
      )}
      {network.kind === 'nat' && isAdministrator() && (
        <>
          <CheckField
            label="Isolate the guests"
            value={draft.isolated}
            onChange={(isolated) => edit({ isolated })}
            help="They then reach neither the services of the nodes nor other projects, and use no source port below 1024."
          />
          <TextField
            label="Exceptions"
            value={draft.allow}
            onChange={(allow) => edit({ allow })}
            placeholder="None"
            help="For example, host:5432, host:123/udp, projects:office+shop or low-ports, separated by commas."
          />
          {isSwitching && (
            <CheckField
              label="End the connections that have no exception"
              value={endsConnections}
              onChange={setEndsConnections}
              help="Without this, Holm lists such connections and changes nothing."
            />
          )}
        </>
      )}
    </FormPanel>
  );
}
