import type { VNode } from 'preact';
import { read } from '../api/client';
import { useQuery } from '../live/query';
import { roleOf } from '../session/rights';
import { currentUser, may } from '../session/session';
import { selectorText } from '../text/selectors';
import { Callout } from '../widgets/callout';
import { Loaded, Page } from '../widgets/page';
import { AuditLog } from './audit-log';
import { Keypairs } from './keypairs';
import { OpenStack } from './openstack';
import { People } from './people';
import { SessionLimits } from './session-limits';
import { SingleSignOn } from './sso';
import { SsoGroups } from './sso-groups';
import { Tokens } from './tokens';
import { WebName } from './web-name';

export function AccessPage(): VNode {
  const access = useQuery('access', (signal) => read('/v1/access', { signal }));
  const { name, project, cells } = currentUser();
  const projects = project ? `project ${project}` : 'all projects';
  const limit = cells?.length ? `, in the cells with ${selectorText(cells)}` : '';
  const isClosed = access.data?.mode === 'closed';
  return (
    <Page title="Access" summary={`You are ${name}, with the role ${roleOf(currentUser())} in ${projects}${limit}`}>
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
      {isClosed && may('GET /v1/people') && <People />}
      {may('PUT /v1/web') && <WebName />}
      {isClosed && may('PUT /v1/sso') && (
        <>
          <SingleSignOn />
          <SsoGroups />
        </>
      )}
      {isClosed && <SessionLimits />}
      <Keypairs />
      {access.data && may('PUT /v1/openstack') && <OpenStack isClosed={isClosed} />}
      {may('GET /v1/audit') && <AuditLog />}
    </Page>
  );
}
