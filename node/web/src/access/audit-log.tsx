import type { VNode } from 'preact';
import { read } from '../api/client';
import { asProblem } from '../api/problem';
import { remoteCell } from '../api/remote';
import type { AuditRecord } from '../api/types';
import { useQuery } from '../live/query';
import { here, param, setParams } from '../shell/router';
import { Badge } from '../widgets/badge';
import { Callout } from '../widgets/callout';
import { Loaded, Section } from '../widgets/page';
import { Time } from '../widgets/prose';
import { Table } from '../widgets/table';

const PAGE_SIZE = 50;
/** Each read searches the files of all nodes. */
const GAP_MS = 2000;

/** Converts the value of a time field, which is in the browser's time zone. */
function utc(local: string): string | undefined {
  const time = new Date(local);
  return Number.isNaN(time.getTime()) ? undefined : time.toISOString();
}

export function AuditLog(): VNode {
  const query = {
    limit: PAGE_SIZE,
    marker: param('before') || undefined,
    actor: param('person').trim() || undefined,
    vm: param('vm').trim() || undefined,
    since: utc(param('since')),
    until: utc(param('until')),
    hide_handshakes: param('handshakes') ? undefined : true,
  };
  const log = useQuery(
    `audit ${JSON.stringify(query)}`,
    (signal) =>
      read('/v1/audit', { query, signal }).catch((error: unknown) => {
        // A cell before 0.6.0 refuses `hide_handshakes`.
        if (!remoteCell || asProblem(error).code !== 'invalid_query') throw error;
        return read('/v1/audit', { query: { ...query, hide_handshakes: undefined }, signal });
      }),
    { gapMs: GAP_MS, isTyped: true },
  );
  return (
    <Section
      title="Audit log"
      actions={
        <label class="row tight">
          <input
            type="checkbox"
            checked={!query.hide_handshakes}
            onChange={(event) => setParams({ handshakes: event.currentTarget.checked ? 'show' : '', before: '' })}
          />
          Show failed handshakes
        </label>
      }
    >
      <div class="row">
        <Filter name="person" label="Person" type="search" placeholder="Exact name" />
        <Filter name="vm" label="VM" type="search" placeholder="till or till@berlin" />
        <Filter name="since" label="Since" type="datetime-local" />
        <Filter name="until" label="Until" type="datetime-local" />
      </div>
      <Loaded query={log}>
        {({ items, next, unanswered, gaps = [] }) => (
          <>
            {unanswered.length + gaps.length > 0 && (
              <Callout
                tone="warn"
                title="Some records may be missing"
                text={[
                  ...gaps.map((gap) => gap.message),
                  ...unanswered.map(({ node, reason }) => `Node ${node}: ${reason}`),
                ]}
              />
            )}
            {items.length > 0 ? <Records records={items} /> : <p class="muted">No records match.</p>}
            <div class="row">
              {query.marker && (
                <a class="button small" href={here({ before: '' })}>
                  Newest records
                </a>
              )}
              {next && (
                <a class="button small" href={here({ before: next })}>
                  Older records
                </a>
              )}
            </div>
          </>
        )}
      </Loaded>
    </Section>
  );
}

interface FilterProps {
  name: string;
  label: string;
  type: 'search' | 'datetime-local';
  placeholder?: string;
}

function Filter({ name, label, type, placeholder }: FilterProps): VNode {
  return (
    <label class="field">
      {label}
      <input
        {...(type === 'search' ? { type, placeholder } : { type })}
        value={param(name)}
        onInput={(event) => setParams({ [name]: event.currentTarget.value, before: '' })}
      />
    </label>
  );
}

function Records({ records }: { records: AuditRecord[] }): VNode {
  return (
    <Table
      label="Audit records"
      rows={records}
      rowKey={(record) => `${record.cell} ${record.node} ${record.id}`}
      columns={[
        { title: 'Time', cell: (record) => <Time at={record.at} /> },
        {
          title: 'Caller',
          cell: (record) => (
            <>
              {record.actor ?? 'Unknown'} <p class="muted">from {record.from}</p>
            </>
          ),
        },
        {
          title: 'Action',
          cell: ({ summary, what, names = [], dry_run }) => (
            <>
              <span title={what}>{summary ?? what}</span> {dry_run && <Badge label="dry run" tone="neutral" />}
              <p class="muted">{names.filter((name) => !summary?.includes(name)).join(', ')}</p>
            </>
          ),
        },
        { title: 'Project', cell: (record) => record.project },
        records.some((record) => record.cell) && { title: 'Cell', cell: (record) => record.cell },
        { title: 'Result', cell: (record) => <Result record={record} /> },
      ]}
    />
  );
}

function Result({ record: { status, reason, left_out } }: { record: AuditRecord }): VNode {
  const isAccepted = Boolean(status && status < 400);
  const failure = status ? `${status < 500 ? 'refused' : 'error'} ${status}` : 'unknown';
  return (
    <>
      <Badge label={isAccepted ? 'accepted' : failure} tone={isAccepted ? 'neutral' : 'bad'} />{' '}
      <span class="muted">
        {reason} {left_out > 0 && `(and ${left_out} similar requests)`}
      </span>
    </>
  );
}
