// This cluster as a cell of another, and the limits of its link.

import type { VNode } from 'preact';
import { read, write } from '../api/client';
import { asProblem } from '../api/problem';
import type { SiteLink } from '../api/types';
import { LimitFields, rateText } from '../backups/repository-fields';
import { localTimeZone } from '../backups/repository-state';
import { useQuery } from '../live/query';
import { may } from '../session/session';
import { notify } from '../shell/notices';
import { panelHref, param } from '../shell/router';
import { holm } from '../text/command';
import { exactDuration, parseSeconds } from '../text/durations';
import { parseRate } from '../text/rates';
import { bytes } from '../text/units';
import { Callout } from '../widgets/callout';
import { ConfirmPanel } from '../widgets/confirm-panel';
import { useDraft } from '../widgets/draft';
import { CheckField, nameError, TextField } from '../widgets/fields';
import { ButtonLink, Facts, Loaded, Section } from '../widgets/page';
import { FormPanel } from '../widgets/panel';

const INTERVAL_MIN_S = 5;
const INTERVAL_MAX_S = 3_600;

export function TopSection(): VNode {
  const query = useQuery('top', async (signal) => ({
    link: await read('/v1/link', { signal }),
    // A cell with an earlier release has no such setting.
    interval: await read('/v1/link/interval', { signal }).catch((error) =>
      asProblem(error).code === 'no_such_route' ? undefined : Promise.reject(error),
    ),
    top: await read('/v1/top', { signal }).catch((error) =>
      asProblem(error).code === 'not_found' ? undefined : Promise.reject(error),
    ),
  }));
  const canChange = may('PATCH /v1/cells/{cell}') && query.data !== undefined;
  const panel = canChange ? param('do') : '';
  const actions = canChange && (
    <>
      <ButtonLink href={panelHref('link')} label="Limit the link" />
      {query.data?.top && <ButtonLink href={panelHref('reconnect')} label="Reconnect" />}
      {query.data?.top ? (
        <ButtonLink href={panelHref('leave')} label="Leave" />
      ) : (
        <ButtonLink href={panelHref('join')} label="Join a top" />
      )}
    </>
  );
  return (
    <Section title="This site" actions={actions}>
      <Loaded query={query}>
        {({ top, link, interval }) => (
          <>
            <Facts
              facts={{
                'Managed by': top ? `${top.name}, as its cell ${top.cell}` : 'No other cluster',
                'Link limits':
                  [
                    link.bandwidth_bytes_per_s && `${bytes(link.bandwidth_bytes_per_s)}/s`,
                    link.window && `${link.window} ${link.time_zone ?? 'UTC'}`,
                  ]
                    .filter(Boolean)
                    .join(', ') || 'None',
                ...(top && interval ? { Heartbeat: heartbeatText(interval) } : {}),
              }}
            />
            {top && <p class="muted">This cell looks for its top at {top.addresses.join(', ')}.</p>}
            {top?.needs_new_secret && (
              <Callout
                tone="warn"
                text="The secret for the top is not replaced yet. Holm replaces it when the top is reachable and has cluster version 8."
              />
            )}
            {panel === 'reconnect' && top && <ReconnectPanel />}
            {panel === 'link' && <LinkPanel link={link} intervalS={interval?.interval_s} />}
            {panel === 'join' && <JoinPanel />}
            {panel === 'leave' && top && <LeavePanel top={top.name} />}
          </>
        )}
      </Loaded>
    </Section>
  );
}

function heartbeatText(interval: { interval_s: number; in_use_s?: number | null; reason?: string | null }): string {
  const inUse = interval.in_use_s ? `Every ${exactDuration(interval.in_use_s)}` : 'Not confirmed';
  return interval.reason ? `${inUse} (set to ${exactDuration(interval.interval_s)}): ${interval.reason}` : inUse;
}

function JoinPanel(): VNode {
  const {
    values: { token, name, acceptsNames },
    bind,
  } = useDraft({ token: '', name: '', acceptsNames: false });
  async function submit(): Promise<undefined> {
    const top = await write('put', '/v1/top', {
      body: { token: token.trim(), name: name || undefined, accept_equal_names: acceptsNames },
    });
    notify(`This cluster is now the cell ${top.cell} of ${top.name}.`);
  }
  return (
    <FormPanel
      title="Join a top"
      command={holm('cell join', ['TOKEN'], { name, 'accept-equal-names': acceptsNames })}
      submitLabel="Join"
      onSubmit={submit}
    >
      <p>The other cluster, the top, can then list, change and delete the VMs of this one.</p>
      <TextField
        label="Token"
        type="password"
        required
        isFirst
        {...bind('token')}
        help="To get one, choose Add cell on the web page of the top."
      />
      <TextField
        label="Name of this cell"
        {...bind('name')}
        error={nameError(name)}
        placeholder="The name of this cluster"
      />
      <CheckField label="Join even if both have VMs with the same name" {...bind('acceptsNames')} />
    </FormPanel>
  );
}

function ReconnectPanel(): VNode {
  const { values, bind } = useDraft({ address: '', token: '' });
  const body = { address: values.address.trim(), token: values.token.trim() || undefined };
  async function submit(): Promise<undefined> {
    const top = await write('post', '/v1/top/reconnect', { body });
    notify(`This cell has reached ${top.name} at ${body.address}.`);
  }
  return (
    <FormPanel
      title="Reconnect to the top"
      command={holm('cell reconnect', [body.address || 'ADDRESS'], { token: body.token && 'TOKEN' })}
      submitLabel="Reconnect"
      onSubmit={submit}
    >
      <p>Use this if the top has a new address. This cell keeps its identity and its VMs.</p>
      <TextField label="Address" required isFirst {...bind('address')} placeholder="top.example.com:7460" />
      <TextField
        label="Token"
        type="password"
        {...bind('token')}
        help="Needed only if the top no longer recognises this cell. To get one, choose Add cell on its web page."
      />
    </FormPanel>
  );
}

function LeavePanel({ top }: { top: string }): VNode {
  const {
    values: { isAlone },
    bind,
  } = useDraft({ isAlone: false });
  return (
    <ConfirmPanel
      action={`Leave ${top}`}
      isDestructive
      command={holm('cell leave', [], { 'without-top': isAlone })}
      notice={`This cluster has left ${top}.`}
      request={() => write('delete', '/v1/top', { query: { without_top: isAlone || undefined } })}
    >
      <p>All VMs stay in this cluster, and {top} no longer lists them. Its access tokens stop working here.</p>
      <CheckField label={`Leave even if ${top} cannot be reached`} {...bind('isAlone')} />
    </ConfirmPanel>
  );
}

function LinkPanel({ link, intervalS }: { link: SiteLink; intervalS: number | undefined }): VNode {
  const [presentFrom = '', presentTo = ''] = link.window?.split('-') ?? [];
  const limits = useDraft({ bandwidth: rateText(link.bandwidth_bytes_per_s), from: presentFrom, to: presentTo });
  const { bandwidth, from, to } = limits.values;
  const heartbeat = useDraft({ interval: intervalS ? exactDuration(intervalS) : '' });
  const seconds = parseSeconds(heartbeat.values.interval);
  const timeZone = link.window ? (link.time_zone ?? 'UTC') : localTimeZone();
  const body = {
    bandwidth_bytes_per_s: parseRate(bandwidth) || undefined,
    interval_s: intervalS && seconds !== intervalS ? seconds : undefined,
    ...(from && to ? { window: `${from}-${to}`, time_zone: timeZone } : {}),
  };
  async function submit(): Promise<undefined> {
    await write('put', '/v1/link', { body });
    notify('Saved the limits of the link.');
  }
  return (
    <FormPanel
      title="Limit the link"
      submitLabel="Save"
      onSubmit={submit}
      command={holm('cluster link', [], {
        bandwidth: rateText(body.bandwidth_bytes_per_s) || '0',
        window: body.window,
        'time-zone': body.time_zone,
        'no-window': !body.window,
        interval: body.interval_s ? exactDuration(body.interval_s).replace(' ', '') : undefined,
      })}
    >
      <p>These limits apply to images from the top, and to backups to S3 buckets.</p>
      <LimitFields {...limits} timeZone={timeZone} />
      {intervalS !== undefined && (
        <TextField
          label="Heartbeat interval"
          required
          {...heartbeat.bind('interval')}
          error={
            seconds && seconds >= INTERVAL_MIN_S && seconds <= INTERVAL_MAX_S
              ? undefined
              : 'Enter a time from 5s to 1h.'
          }
          help="Use 2m on a metered link. The top then notices an outage later. The default is 5s."
        />
      )}
    </FormPanel>
  );
}
