import type { VNode } from 'preact';
import { list } from '../api/client';
import { useQuery } from '../live/query';
import { may } from '../session/session';
import { panelHref } from '../shell/router';
import { CreateLink, Empty, Loaded, Page, Section } from '../widgets/page';
import { FiringAlerts, ResolvedAlerts } from './alert-lists';
import { Policy } from './policy';
import { TargetPanels, TargetTable } from './targets';

/** The list can have more than a thousand alerts, and every event causes another read. */
const GAP_MS = 1000;

export function AlertsPage(): VNode {
  const targets = useQuery('alert-targets', (signal) => list('/v1/alert-targets', { signal }));
  const alerts = useQuery('alerts', (signal) => list('/v1/alerts', { signal }), { gapMs: GAP_MS });
  const mayChange = may('POST /v1/alert-targets');
  return (
    <Page title="Alerts" actions={mayChange && <CreateLink href={panelHref('add-target')} label="Add target" />}>
      <Loaded query={targets}>
        {(all) =>
          all.length === 0 ? (
            <Empty
              icon="bell"
              title="Alerts are off"
              text={`Without a target, Holm does not track or send alerts. To turn them on, ${mayChange ? 'add' : 'ask an administrator to add'} a webhook or an email address.`}
            />
          ) : (
            <>
              <Section title="Firing">
                <Loaded query={alerts}>{(found) => <FiringAlerts alerts={found} />}</Loaded>
              </Section>
              <Section title="Targets">
                <TargetTable targets={all} />
              </Section>
            </>
          )
        }
      </Loaded>
      <Policy />
      <ResolvedAlerts alerts={alerts.data ?? []} />
      {mayChange && <TargetPanels targets={targets.data} />}
    </Page>
  );
}
