import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { read } from '../api/client';
import { asProblem } from '../api/problem';
import { remoteCell } from '../api/remote';
import type { AuditLog, AuditRecord } from '../api/types';
import { useCells } from '../cells/cell-state';
import { useQuery } from '../live/query';
import { may } from '../session/session';
import { notify, notifyProblem } from '../shell/notices';
import { here, param, setParams } from '../shell/router';
import { isTop } from '../shell/site';
import { saveFile } from '../text/files';
import { foldRepeats } from '../text/repeats';
import { count } from '../text/units';
import { Badge } from '../widgets/badge';
import { Callout } from '../widgets/callout';
import { Loaded, Page } from '../widgets/page';
import { Prose, Times } from '../widgets/prose';
import { Table } from '../widgets/table';
import { actionWords } from './action-words';
import { exportLog, missingParts, resultOf } from './audit-export';
import { LogServer } from './log-server';

const EXPORT_PAGE_SIZE = 1000;
const GAPS_SHOWN = 1;
const DAY_MS = 86_400_000;
const PERIODS: [value: string, label: string, lengthMs?: number][] = [
  ['', 'Any time'],
  ['24h', 'Last 24 hours', DAY_MS],
  ['7d', 'Last 7 days', 7 * DAY_MS],
  ['custom', 'Between two times'],
];
const PAGE_SIZE = 50;
/** Each read searches the files of all nodes. */
const GAP_MS = 2000;

/** Converts the value of a time field, which is in the browser's time zone. */
function utc(local: string): string | undefined {
  const time = new Date(local);
  return Number.isNaN(time.getTime()) ? undefined : time.toISOString();
}

function period(): string {
  return param('since') || param('until') ? 'custom' : param('period');
}

/** The filters in the URL. A period such as the last 24 hours ends at the time of the call. */
function filters() {
  const lengthMs = PERIODS.find(([value]) => value === period())?.[2];
  return {
    actor: param('person').trim() || undefined,
    vm: param('vm').trim() || undefined,
    cell: param('cell').trim() || undefined,
    since: lengthMs ? new Date(Date.now() - lengthMs).toISOString() : utc(param('since')),
    until: utc(param('until')),
    hide_handshakes: param('handshakes') ? undefined : true,
  };
}

function readLog(
  query: ReturnType<typeof filters> & { limit: number; marker?: string },
  signal?: AbortSignal,
): Promise<AuditLog> {
  return read('/v1/audit', { query, signal }).catch((error: unknown) => {
    // A cell before 0.6.0 refuses `hide_handshakes`.
    if (!remoteCell || asProblem(error).code !== 'invalid_query') throw error;
    return read('/v1/audit', { query: { ...query, hide_handshakes: undefined }, signal });
  });
}

export function AuditPage(): VNode {
  const marker = param('before') || undefined;
  const log = useQuery(
    `audit ${here({ do: undefined })}`,
    (signal) => readLog({ ...filters(), limit: PAGE_SIZE, marker }, signal),
    {
      gapMs: GAP_MS,
      isTyped: true,
    },
  );
  return (
    <Page
      title="Audit log"
      summary="Every change and every refused request, with its caller"
      actions={<ExportButton />}
    >
      <div class="filters">
        <label class="field">
          Period
          <select
            value={period()}
            onChange={(event) => setParams({ period: event.currentTarget.value, since: '', until: '', before: '' })}
          >
            {PERIODS.map(([value, label]) => (
              <option key={value} value={value}>
                {label}
              </option>
            ))}
          </select>
        </label>
        {period() === 'custom' && <Filter name="since" label="Since" type="datetime-local" />}
        {period() === 'custom' && <Filter name="until" label="Until" type="datetime-local" />}
        {(isTop.value || param('cell')) && <CellFilter />}
        <Filter name="person" label="Person" type="search" placeholder="Exact name" />
        <Filter name="vm" label="VM" type="search" placeholder="till or till@berlin" />
        <label class="row tight">
          <input
            type="checkbox"
            checked={Boolean(param('handshakes'))}
            onChange={(event) => setParams({ handshakes: event.currentTarget.checked ? 'show' : '', before: '' })}
          />
          Show failed handshakes
        </label>
      </div>
      <Loaded query={log}>
        {(page) => (
          <>
            {missingParts(page).length > 0 && <Missing parts={missingParts(page)} />}
            {page.items.length > 0 ? <Records records={page.items} /> : <p class="muted">No records match.</p>}
            <div class="row">
              {marker && (
                <a class="button small" href={here({ before: '' })}>
                  Newest records
                </a>
              )}
              {page.next && (
                <a class="button small" href={here({ before: page.next })}>
                  Older records
                </a>
              )}
            </div>
          </>
        )}
      </Loaded>
      {may('PUT /v1/log-server') && <LogServer />}
    </Page>
  );
}

/** A fleet can have a gap for each of its cells. */
function Missing({ parts }: { parts: string[] }): VNode {
  return (
    <Callout tone="warn" title="Some records may be missing" text={parts.slice(0, GAPS_SHOWN)}>
      {parts.length > GAPS_SHOWN && (
        <details>
          <summary>{count(parts.length - GAPS_SHOWN, 'more gap')}</summary>
          {parts.slice(GAPS_SHOWN).map((part) => (
            <p key={part}>
              <Prose text={part} />
            </p>
          ))}
        </details>
      )}
    </Callout>
  );
}

function ExportButton(): VNode {
  const [isBusy, setBusy] = useState(false);
  async function save(): Promise<void> {
    if (isBusy) return;
    setBusy(true);
    const query = { ...filters(), limit: EXPORT_PAGE_SIZE };
    try {
      const { text, records, warnings } = await exportLog((marker) => readLog({ ...query, marker }));
      const name = ['audit', remoteCell, new Date().toISOString().slice(0, 10)].filter(Boolean).join('-');
      saveFile(`${name}.csv`, new Blob([text], { type: 'text/csv;charset=utf-8' }));
      const incomplete = `The export is incomplete. Its first rows give the reasons. ${warnings[0]}`;
      notify(`Exported ${count(records, 'record')}.`, warnings.length > 0 ? [incomplete] : []);
    } catch (error) {
      notifyProblem('The export has failed.', asProblem(error));
    }
    setBusy(false);
  }
  return (
    <button type="button" class="button" aria-busy={isBusy} aria-disabled={isBusy} onClick={save}>
      Export as CSV
    </button>
  );
}

/** The log also has the records of removed cells, so any name can be typed. */
function CellFilter(): VNode {
  const cells = useCells().data ?? [];
  return (
    <>
      <Filter name="cell" label="Cell" type="search" placeholder="All cells" list="audit-cells" />
      <datalist id="audit-cells">
        {cells.map(({ id, name }) => (
          <option key={id} value={name} />
        ))}
      </datalist>
    </>
  );
}

interface FilterProps {
  name: string;
  label: string;
  type: 'search' | 'datetime-local';
  placeholder?: string;
  list?: string;
}

function Filter({ name, label, type, placeholder, list }: FilterProps): VNode {
  return (
    <label class="field">
      {label}
      <input
        {...(type === 'search' ? { type, placeholder, list } : { type })}
        value={param(name)}
        onInput={(event) => setParams({ [name]: event.currentTarget.value, before: '' })}
      />
    </label>
  );
}

/** The port differs for each connection. The export has it. */
function hostOf({ from }: AuditRecord): string {
  return from.replace(/(?<=^[\d.]+|\]):\d+$/, '');
}

function Records({ records }: { records: AuditRecord[] }): VNode {
  const rows = foldRepeats(records, (record) => JSON.stringify({ ...record, id: '', at: '', from: hostOf(record) }), 1);
  return (
    <Table
      label="Audit records"
      rows={rows}
      rowKey={({ latest: { cell, node, id } }) => `${cell} ${node} ${id}`}
      columns={[
        { title: 'Time', cell: (row) => <Times {...row} /> },
        {
          title: 'Action',
          cell: ({ latest: { summary, what, names = [], dry_run } }) => (
            <>
              <span title={what}>{actionWords({ summary, what })}</span>{' '}
              {dry_run && <Badge label="dry run" tone="neutral" />}
              <p class="muted">{names.filter((name) => !summary?.includes(name)).join(', ')}</p>
            </>
          ),
        },
        {
          title: 'Caller',
          cell: ({ latest }) => (
            <>
              {latest.actor ?? 'Unknown'} <p class="muted">from {hostOf(latest)}</p>
            </>
          ),
        },
        records.some(({ project }) => project && project !== 'default') && {
          title: 'Project',
          cell: ({ latest }) => latest.project,
        },
        records.some(({ cell }) => cell) && { title: 'Cell', cell: ({ latest }) => latest.cell },
        { title: 'Result', cell: ({ latest }) => <Result record={latest} /> },
      ]}
    />
  );
}

function Result({ record }: { record: AuditRecord }): VNode {
  const [result, { reason, left_out }] = [resultOf(record), record];
  return (
    <>
      <Badge label={result} tone={result === 'accepted' ? 'neutral' : 'bad'} />{' '}
      <span class="muted">
        {reason} {left_out > 0 && `(and ${left_out} similar requests)`}
      </span>
    </>
  );
}
