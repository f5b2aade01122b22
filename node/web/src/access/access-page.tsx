import type { VNode } from 'preact';
import { read } from '../api/client';
import { useQuery } from '../live/query';
import { currentUser, may } from '../session/session';
import { Callout } from '../widgets/callout';
import { Loaded, Page } from '../widgets/page';
import { AuditLog } from './audit-log';
import { Keypairs } from './keypairs';
import { OpenStack } from './openstack';
import { SessionLimits } from './session-limits';
import { Tokens } from './tokens';
import { WebName } from './web-name';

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
      {may('PUT /v1/web') && <WebName />}
      {access.data && may('PUT /v1/openstack') && <OpenStack isClosed={access.data.mode === 'closed'} />}
      {may('GET /v1/audit') && <AuditLog />}
    </Page>
  );
}
