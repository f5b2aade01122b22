import type { VNode } from 'preact';
import { HostUpdates } from '../nodes/host-updates';
import { RolloutList } from '../rollouts/rollout-list';
import { RolloutPage } from '../rollouts/rollout-page';
import { UpdatePanel } from '../rollouts/update-panel';
import { isLimitedToCells, may } from '../session/session';
import { href, panelHref, param } from '../shell/router';
import { ButtonLink, CreateLink, Empty, Loaded, Page, Tabs } from '../widgets/page';
import { AdoptPanel } from './adopt-panel';
import { CellList } from './cell-list';
import { AddCellPanel } from './cell-panels';
import { NO_MATCHING_CELL, useCells, useRollouts } from './cell-state';
import { StandbySection } from './standby-section';
import { TopSection } from './top-section';

const SUMMARY = 'Other clusters that you manage from this one';

export function CellsPage({ path: [tab, rollout] }: { path: string[] }): VNode {
  if (tab === 'updates') return <FleetUpdates />;
  return tab === 'rollouts' && rollout ? (
    <RolloutPage key={rollout} id={rollout} />
  ) : (
    <Fleet showsRollouts={tab === 'rollouts'} />
  );
}

function FleetTabs({ current }: { current: 'cells' | 'rollouts' | 'updates' }): VNode {
  return (
    <Tabs
      label="Cells"
      tabs={[
        { label: 'All cells', href: href(['cells']), isCurrent: current === 'cells' },
        { label: 'Rollouts', href: href(['cells', 'rollouts']), isCurrent: current === 'rollouts' },
        { label: 'Updates', href: href(['cells', 'updates']), isCurrent: current === 'updates' },
      ]}
    />
  );
}

function FleetUpdates(): VNode {
  const canStart = may('POST /v1/rollouts');
  return (
    <Page
      title="Cells"
      summary={SUMMARY}
      actions={canStart && <CreateLink href={panelHref('plan')} label="Plan updates" />}
    >
      <FleetTabs current="updates" />
      <HostUpdates ofCells />
      {canStart && param('do') === 'plan' && <UpdatePanel />}
    </Page>
  );
}

function Fleet({ showsRollouts }: { showsRollouts: boolean }): VNode {
  const cells = useCells();
  const rollouts = useRollouts();
  const canChange = may('PATCH /v1/cells/{cell}');
  const create = showsRollouts
    ? may('POST /v1/rollouts') &&
      cells.data?.length !== 0 && <CreateLink href={panelHref('plan')} label="Plan rollout" />
    : canChange && (
        <>
          <ButtonLink href={panelHref('adopt')} label="Adopt machine" />
          <CreateLink href={panelHref('add')} label="Add cell" />
        </>
      );
  return (
    <Page title="Cells" summary={SUMMARY} actions={create}>
      <FleetTabs current={showsRollouts ? 'rollouts' : 'cells'} />
      {showsRollouts ? (
        <Loaded query={rollouts}>{(all) => <RolloutList rollouts={all} />}</Loaded>
      ) : (
        <>
          <Loaded
            query={{
              data: rollouts.data || rollouts.problem ? cells.data : undefined,
              problem: cells.problem ?? rollouts.problem,
            }}
          >
            {(all) =>
              all.length === 0 ? (
                <Empty
                  icon="cell"
                  title="No cells"
                  text={
                    isLimitedToCells()
                      ? NO_MATCHING_CELL
                      : 'To manage another site from here, add its cluster as a cell.'
                  }
                />
              ) : (
                <CellList cells={all} rollouts={rollouts.data ?? []} />
              )
            }
          </Loaded>
          {may('GET /v1/top') &&
            cells.data &&
            (cells.data.length === 0 ? <TopSection /> : <StandbySection canChange={canChange} />)}
          {canChange && param('do') === 'add' && <AddCellPanel />}
          {canChange && param('do') === 'adopt' && <AdoptPanel cells={cells.data ?? []} />}
        </>
      )}
    </Page>
  );
}
