// The pages about access, apart from the audit log.

import type { ComponentChildren, VNode } from 'preact';
import { useLayoutEffect } from 'preact/hooks';
import { read } from '../api/client';
import { useQuery } from '../live/query';
import { grantsOf } from '../session/rights';
import { currentUser, may, mayOpen } from '../session/session';
import { href, navigate, param } from '../shell/router';
import { grantText } from '../text/grants';
import { Callout } from '../widgets/callout';
import { ButtonLink, Loaded, Page } from '../widgets/page';
import { Keypairs } from './keypairs';
import { OpenStack } from './openstack';
import { People } from './people';
import { SessionLimits } from './session-limits';
import { SingleSignOn } from './sso';
import { SsoGroups } from './sso-groups';
import { Tokens } from './tokens';
import { WebName } from './web-name';

interface Mode {
  isClosed: boolean;
  fingerprint?: string | null;
}

function WithMode({ children }: { children: (mode: Mode) => ComponentChildren }): VNode {
  const access = useQuery('access', (signal) => read('/v1/access', { signal }));
  return (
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
          {children({ isClosed: mode === 'closed', fingerprint })}
        </>
      )}
    </Loaded>
  );
}

export function PeoplePage(): VNode {
  return (
    <Page title="People" summary="The people, groups and tokens that have access">
      <WithMode>
        {({ isClosed, fingerprint }) => (
          <>
            {isClosed && may('GET /v1/people') && <People />}
            {isClosed && may('PUT /v1/sso') && <SsoGroups />}
            {fingerprint && <Tokens fingerprint={fingerprint} />}
          </>
        )}
      </WithMode>
    </Page>
  );
}

export function SignOnPage(): VNode {
  return (
    <Page title="Sign-on" summary="The address of this page, the identity provider and the length of sessions">
      <WithMode>
        {({ isClosed }) => (
          <>
            <WebName />
            {isClosed && <SingleSignOn />}
            {isClosed && <SessionLimits />}
          </>
        )}
      </WithMode>
    </Page>
  );
}

/** Up to 0.6.0, the forms and filters of three other pages were at this address. */
function movedSection(): string | undefined {
  if (/token|person|group/.test(param('do'))) return 'people';
  if (/web-name|sso|provider|session/.test(param('do'))) return 'sign-on';
  return ['person', 'vm', 'since', 'until', 'before', 'handshakes'].some(param) ? 'audit' : undefined;
}

export function AccessPage(): VNode {
  const moved = movedSection();
  useLayoutEffect(() => {
    if (moved) navigate(href([moved]) + location.search, { replace: true });
  }, [moved]);
  const { name, display_name } = currentUser();
  const grants = grantsOf(currentUser()).map(grantText);
  return (
    <Page
      title="Access"
      summary={
        <>
          You are {name}
          {display_name && (
            <>
              {' '}
              (<bdi>{display_name}</bdi>)
            </>
          )}
          : {grants.join('; ')}
        </>
      }
      actions={
        <>
          {mayOpen('people') && <ButtonLink href={href(['people'])} label="People and tokens" />}
          {mayOpen('sign-on') && <ButtonLink href={href(['sign-on'])} label="Web name and sign-on" />}
        </>
      }
    >
      <WithMode>
        {({ isClosed }) => (
          <>
            <Keypairs />
            {isClosed && !mayOpen('sign-on') && <SessionLimits />}
            {may('PUT /v1/openstack') && <OpenStack isClosed={isClosed} />}
          </>
        )}
      </WithMode>
    </Page>
  );
}
