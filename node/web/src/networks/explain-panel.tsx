import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { read } from '../api/client';
import { useQuery } from '../live/query';
import { homeProject } from '../session/session';
import { holm } from '../text/command';
import { Callout } from '../widgets/callout';
import { Copyable } from '../widgets/copyable';
import { choicesOf, SelectField, TextField } from '../widgets/fields';
import { Loaded } from '../widgets/page';
import { InfoPanel } from '../widgets/panel';
import { ProjectField } from '../widgets/project-field';

const VERDICTS = {
  allowed: { tone: 'good', title: 'The connection is allowed' },
  unknown: { tone: 'warn', title: 'The cluster cannot tell' },
  blocked: { tone: 'bad', title: 'The connection is blocked' },
} as const;

export function ExplainPanel(): VNode {
  const [project, setProject] = useState(homeProject());
  const [from, setFrom] = useState('');
  const [to, setTo] = useState('');
  const [protocol, setProtocol] = useState('tcp');
  const [port, setPort] = useState('');
  const [family, setFamily] = useState<'' | 'ipv6'>('');
  const hasPort = protocol !== 'icmp';
  const query = { from, to, protocol, port: hasPort ? Number(port) : undefined, family: family || undefined };
  const isComplete = Boolean(from && to && (port || !hasPort));
  const answer = useQuery(
    isComplete ? JSON.stringify([project, query]) : null,
    (signal) => read('/v1/reachability', { project, query, signal }),
    { isPreview: true },
  );
  const destination = hasPort ? `${to.includes(':') ? `[${to}]` : to}:${port}` : to;
  const help = 'A VM, a node or an IP address.';
  return (
    <InfoPanel title="Check a connection">
      <TextField label="From" value={from} onChange={(text) => setFrom(text.trim())} help={help} isFirst />
      <TextField label="To" value={to} onChange={(text) => setTo(text.trim())} help={help} />
      <SelectField
        label="Protocol"
        value={protocol}
        choices={choicesOf(['tcp', 'udp', 'icmp'])}
        onChange={setProtocol}
      />
      {hasPort && <TextField label="Port" type="number" min={1} value={port} onChange={setPort} />}
      <SelectField
        label="IP version"
        value={family}
        choices={[
          ['', 'IPv4, or that of the addresses'],
          ['ipv6', 'IPv6'],
        ]}
        onChange={setFamily}
      />
      <ProjectField value={project} onChange={setProject} />
      {isComplete && (
        <>
          <Loaded query={answer}>
            {({ verdict, reason, steps }) => {
              const others = steps.map((step) => step.message).filter((message) => message !== reason);
              return <Callout {...VERDICTS[verdict]} text={[reason, ...others].map(sentence)} />;
            }}
          </Loaded>
          <Copyable
            label="Equivalent command"
            text={holm('network explain', [from, destination], { protocol, family, project })}
          />
        </>
      )}
    </InfoPanel>
  );
}

function sentence(message: string): string {
  return `${message.charAt(0).toUpperCase()}${message.slice(1)}.`;
}
