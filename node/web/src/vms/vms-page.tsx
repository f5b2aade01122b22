import type { ComponentProps, VNode } from 'preact';
import { useMemo, useState } from 'preact/hooks';
import type { Vm } from '../api/types';
import { vmStore } from '../live/vm-store';
import { may } from '../session/session';
import { useModule } from '../shell/lazy-page';
import { here, panelHref, param, setParams } from '../shell/router';
import { count, number } from '../text/units';
import { ProblemCallout } from '../widgets/callout';
import { Icon } from '../widgets/icon';
import { BACKUPS, NextActions, TRASH } from '../widgets/next-actions';
import { CreateLink, Empty, Loaded, Page } from '../widgets/page';
import { mayDo } from './action-rights';
import { isPowerAction, POWER_ACTIONS } from './bulk';
import type { BulkPanel } from './bulk-panel';
import { type Entry, entryOf, filterVms, sortEntries } from './filter';
import { VmTable } from './vm-table';

const NO_VMS: Vm[] = [];

export function VmsPage(): VNode {
  const store = vmStore.value;
  const all = store.data ?? NO_VMS;
  const canChange = may('POST /v1/vms');
  const [ids, setIds] = useState<ReadonlySet<string>>(new Set());
  const filter = { search: param('q'), status: param('status'), node: param('node'), project: param('project') };
  const sorted = useMemo(() => sortEntries(all.map(entryOf), param('sort')), [all, param('sort')]);
  const choice = JSON.stringify([filter, param('sort')]);
  const shown = useMemo(() => filterVms(sorted, filter), [sorted, choice]);
  // An action never reaches a selected VM that the filter hides.
  const selected = ids.size > 0 ? shown.filter((vm) => ids.has(vm.id)) : NO_VMS;
  const panel = mayDo(param('do')) ? param('do') : '';
  const actions = Object.entries(POWER_ACTIONS).filter(([action]) => mayDo(action));
  const create = canChange && <CreateLink href={panelHref('create')} label="Create VM" />;
  const amount =
    shown.length === all.length ? count(all.length, 'VM') : `${number(shown.length)} of ${count(all.length, 'VM')}`;

  return (
    <Page title="VMs" actions={create}>
      <Loaded query={store}>
        {() =>
          all.length === 0 ? (
            <Empty
              icon="vm"
              title="No VMs yet"
              action={actions.length > 0 && <NextActions actions={[TRASH, BACKUPS]} />}
              text={
                canChange
                  ? 'Create a VM from a Linux distribution, your own image or an ISO. Holm chooses a node for it. To get a deleted VM back, look in the trash or the backups.'
                  : 'Your role can view VMs, but not create them.'
              }
            />
          ) : (
            <>
              <div class="row">
                <Filters entries={sorted} />
                <span class="muted amount" role="status">
                  {store.isComplete ? amount : `${amount}, loading more…`}
                </span>
              </div>
              {shown.length > 0 ? (
                <VmTable
                  vms={shown}
                  choice={choice}
                  selection={actions.length > 0 ? { ids, set: setIds } : undefined}
                />
              ) : (
                <Empty
                  icon="search"
                  title="No VM matches"
                  text="The search covers names, descriptions, tags, addresses, images and nodes."
                  action={
                    <a class="button" href={here({ q: '', status: '', node: '', project: '' })}>
                      Clear the filters
                    </a>
                  }
                />
              )}
            </>
          )
        }
      </Loaded>
      {selected.length > 0 && (
        <section class="card bulk-bar row" aria-label="Selected VMs">
          <span class="strong">{number(selected.length)} selected</span>
          {actions
            .filter(([action]) => selected.some((vm) => mayDo(action, vm)))
            .map(([action, { label }]) => (
              <a key={action} class="button small" href={panelHref(action)}>
                {label}
              </a>
            ))}
          <button type="button" class="icon-button" aria-label="Clear the selection" onClick={() => setIds(new Set())}>
            <Icon name="close" />
          </button>
        </section>
      )}
      {panel === 'create' && <LazyCreatePanel />}
      {isPowerAction(panel) && (
        <LazyBulkPanel key={panel} action={panel} vms={selected} onDone={() => setIds(new Set())} />
      )}
    </Page>
  );
}

function LazyBulkPanel(props: ComponentProps<typeof BulkPanel>): VNode | undefined {
  const { data, problem } = useModule(() => import('./bulk-panel'));
  return data ? <data.BulkPanel {...props} /> : problem && <ProblemCallout problem={problem} />;
}

function LazyCreatePanel(): VNode | undefined {
  const { data, problem } = useModule(() => import('../create/create-panel'));
  return data ? <data.CreateVmPanel /> : problem && <ProblemCallout problem={problem} />;
}

function Filters({ entries }: { entries: Entry[] }): VNode {
  const [statuses, nodes, projects] = useMemo(() => {
    const distinct = (of: (entry: Entry) => string): string[] => [...new Set(entries.map(of))].filter(Boolean).sort();
    return [distinct(({ status }) => status), distinct(({ node }) => node), distinct(({ project }) => project)];
  }, [entries]);
  return (
    <>
      <label class="search">
        <Icon name="search" />
        <input
          type="search"
          aria-label="Search VMs"
          placeholder="Search by name, tag or address"
          value={param('q')}
          onInput={(event) => setParams({ q: event.currentTarget.value })}
        />
      </label>
      <FilterSelect name="status" values={statuses} />
      <FilterSelect name="node" values={nodes} />
      {(projects.length > 1 || param('project')) && <FilterSelect name="project" values={projects} />}
    </>
  );
}

function FilterSelect({ name, values }: { name: string; values: string[] }): VNode {
  const chosen = param(name);
  const choices = chosen && !values.includes(chosen) ? [...values, chosen] : values;
  return (
    <select
      aria-label={`Filter by ${name}`}
      value={chosen}
      onChange={(event) => setParams({ [name]: event.currentTarget.value })}
    >
      <option value="">Any {name}</option>
      {choices.map((value) => (
        <option key={value} value={value}>
          {value}
        </option>
      ))}
    </select>
  );
}
