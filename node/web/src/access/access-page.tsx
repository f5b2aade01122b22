import type { VNode } from 'preact';
import { read } from '../api/client';
import { useQuery } from '../live/query';
import { currentUser, may } from '../session/session';
import { Badge } from '../widgets/badge';
import { Callout } from '../widgets/callout';
import { Loaded, Page, Section } from '../widgets/page';
import { Time } from '../widgets/prose';
import { Table } from '../widgets/table';
import { Keypairs } from './keypairs';
import { OpenStack } from './openstack';
import { SessionLimits } from './session-limits';
import { Tokens } from './tokens';

export function AccessPage(): VNode {
  const access = useQuery('access', (signal) => read('/v1/access', { signal }));
  const { name, role, project } = currentUser();
  return (
    <Page
      title="Access"
      summary={`You are ${name}, with the role ${role} in ${project ? `project ${project}` : 'all projects'}`}
    >
      <Loaded query={access}>
        {({ mode, fingerprint }) => (
          <>
            {mode !== 'closed' && (
              <Callout
                tone="warn"
                title="This cluster is open"
                text="Anyone who can reach a node has full control, and connections are not encrypted. To require tokens, run `holm access close`."
              />
            )}
            {fingerprint && may('GET /v1/access-tokens') && <Tokens fingerprint={fingerprint} />}
          </>
        )}
      </Loaded>
      {access.data?.mode === 'closed' && <SessionLimits />}
      <Keypairs />
      {access.data && may('PUT /v1/openstack') && <OpenStack isClosed={access.data.mode === 'closed'} />}
      {may('GET /v1/audit') && <AuditLog />}
    </Page>
  );
}

function AuditLog(): VNode {
  const log = useQuery('audit', (signal) => read('/v1/audit', { query: { limit: 20 }, signal }));
  return (
    <Section title="Latest audit records">
      <Loaded query={log}>
        {({ items, unanswered }) => (
          <>
            {unanswered.length > 0 && (
              <Callout
                tone="warn"
                title="The records of some nodes are missing"
                text={unanswered.map(({ node, reason }) => `${node}: ${reason}`)}
              />
            )}
            <Table
              label="Audit records"
              rows={items}
              rowKey={(record) => `${record.node} ${record.id}`}
              columns={[
                { title: 'Time', cell: (record) => <Time at={record.at} /> },
                {
                  title: 'Caller',
                  cell: (record) => (
                    <>
                      {record.actor ?? 'Unknown'} <span class="muted">from {record.from}</span>
                    </>
                  ),
                },
                {
                  title: 'Request',
                  cell: (record) => (
                    <>
                      <span class="mono">{record.what}</span> <span class="muted">{record.names?.join(', ')}</span>{' '}
                      {record.dry_run && <Badge label="dry run" tone="neutral" />}
                    </>
                  ),
                },
                {
                  title: 'Result',
                  cell: ({ status, reason }) => (
                    <>
                      <Badge label={String(status ?? 'unknown')} tone={status && status < 400 ? 'neutral' : 'bad'} />{' '}
                      <span class="muted">{reason}</span>
                    </>
                  ),
                },
              ]}
            />
          </>
        )}
      </Loaded>
    </Section>
  );
}
