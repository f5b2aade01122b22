import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { write } from '../api/client';
import type { BackupRepository, Operation } from '../api/types';
import { may } from '../session/session';
import { notify, notifyFailure } from '../shell/notices';
import { panelHref, param } from '../shell/router';
import { holm } from '../text/command';
import { durationInWords } from '../text/durations';
import { bytes, number } from '../text/units';
import { Badge } from '../widgets/badge';
import { Callout } from '../widgets/callout';
import { ConfirmPanel } from '../widgets/confirm-panel';
import { Menu } from '../widgets/menu';
import { ButtonLink, Section } from '../widgets/page';
import { Age, Prose } from '../widgets/prose';
import { Table } from '../widgets/table';
import { AddRepositoryPanel, EditRepositoryPanel } from './repository-panels';
import { protectionWarning, WRITE_LIMITS } from './repository-state';
import { ConfirmSheetPanel, type IssuedSheet, NewSheetPanel } from './sheet-forms';
import { SheetPanel } from './sheet-panel';

interface Job {
  label: string;
  text: string;
  command: (name: string) => string;
  begin: (path: { repository: string }) => Promise<Operation>;
  isDestructive?: boolean;
  isOffered?: (repository: BackupRepository) => boolean;
}

const JOBS: Record<string, Job> = {
  check: {
    label: 'Check',
    text: 'Holm checks that all files exist, and reads a sample of them.',
    command: (repository) => holm('backup check', [], { repository }),
    begin: (path) => write('post', '/v1/backup-repositories/{repository}/check', { path, body: {} }),
  },
  prune: {
    label: 'Prune',
    text: 'Holm frees the space of deleted backups now, so you can no longer bring them back. Expired backups stay until their grace period ends.',
    isDestructive: true,
    command: (repository) => holm('backup prune', [], { repository }),
    begin: (path) => write('post', '/v1/backup-repositories/{repository}/prune', { path }),
    isOffered: ({ read_only }) => !read_only,
  },
  scan: {
    label: 'Scan',
    text: 'Holm lists the backups that are in the repository, but that this cluster does not know yet.',
    command: (name) => holm('backup repository scan', [name]),
    begin: (path) => write('post', '/v1/backup-repositories/{repository}/scan', { path }),
  },
  'take-over': {
    label: 'Take over',
    text: 'This cluster becomes the only one that writes to the repository. Do this only if no other cluster still uses it, because the backups of that cluster stop.',
    isDestructive: true,
    command: (name) => holm('backup repository take-over', [name]),
    begin: (path) => write('post', '/v1/backup-repositories/{repository}/take-over', { path }),
    // A store that is ahead of the cluster's records is writable, and reports a problem.
    isOffered: ({ read_only, problems, earlier_versions }) => (read_only || problems.length > 0) && !earlier_versions,
  },
};

async function testFromAllNodes({ id, name }: BackupRepository): Promise<undefined> {
  const { node_problems = [] } = await write('post', '/v1/backup-repositories/{repository}/test', {
    path: { repository: id },
    ...WRITE_LIMITS,
  });
  if (node_problems.length > 0)
    notifyFailure(`The test of repository ${name} did not pass on every node.`, ...node_problems);
  else notify(`Every node can use repository ${name}.`);
}

function Actions({ repository }: { repository: BackupRepository }): VNode {
  const { id, name } = repository;
  const jobs = Object.entries(JOBS).filter(([, { isOffered }]) => isOffered?.(repository) ?? true);
  return (
    <Menu
      label="Actions"
      subject={name}
      items={[
        { label: 'Recovery sheet', href: panelHref('sheet', id) },
        { label: 'Confirm recovery sheet', href: panelHref('confirm-sheet', id) },
        !repository.read_only && { label: 'New recovery sheet', href: panelHref('new-sheet', id) },
        { label: 'Edit', href: panelHref('edit-repository', id) },
        { label: 'Test from all nodes', href: panelHref('test-repository', id) },
        ...jobs.map(([form, { label }]) => ({ label, href: panelHref(form, id) })),
        { label: 'Remove', href: panelHref('remove-repository', id), isDestructive: true },
      ]}
    />
  );
}

export function Repositories({
  repositories,
  hasSchedule,
}: {
  repositories: BackupRepository[];
  hasSchedule: boolean;
}): VNode {
  const canChange = may('POST /v1/backup-repositories');
  const [issued, setIssued] = useState<IssuedSheet>();
  // The sheet of a new repository must not wait for the list.
  const known = issued ? [...repositories, issued.repository] : repositories;
  const chosen = canChange ? known.find(({ id, name }) => [id, name].includes(param('on'))) : undefined;
  const job = Object.entries(JOBS).find(([form]) => form === param('do'))?.[1];
  const begin = async ({ begin }: Job, repository: string): Promise<undefined> => {
    await begin({ repository });
  };
  return (
    <>
      {repositories.length > 0 && (
        <Section
          title="Repositories"
          actions={canChange && <ButtonLink href={panelHref('add-repository')} label="Add repository" />}
        >
          <Table
            label="Repositories"
            rows={repositories}
            rowKey={({ id }) => id}
            columns={[
              {
                title: 'Name',
                cell: (one) => (
                  <>
                    <span class="name">{one.name}</span> {one.read_only && <Badge label="read-only" tone="neutral" />}
                    {one.problems.map((problem) => (
                      <p key={problem} class="bad toned">
                        <Prose text={problem} />
                      </p>
                    ))}
                    <p class="warn toned">{protectionWarning(one)}</p>
                  </>
                ),
              },
              { title: 'Location', cell: ({ location }) => <span class="mono">{location}</span> },
              {
                title: 'VM and cluster backups',
                cell: ({ backups, damaged_backups, unlisted_backups = 0 }) => (
                  <>
                    {number(backups)}{' '}
                    {damaged_backups > 0 && <Badge label={`${number(damaged_backups)} damaged`} tone="bad" />}{' '}
                    {unlisted_backups > 0 && <Badge label={`${number(unlisted_backups)} unlisted`} tone="warn" />}
                  </>
                ),
              },
              {
                title: 'Grace period',
                cell: ({ grace_s }) => (grace_s ? durationInWords(grace_s) : <span class="muted">None</span>),
              },
              {
                title: 'Size when checked',
                cell: ({ stored_bytes }) => typeof stored_bytes === 'number' && bytes(stored_bytes),
              },
              {
                title: 'Checked',
                cell: ({ checked_at }) => (checked_at ? <Age at={checked_at} /> : <span class="muted">Not yet</span>),
              },
              canChange && { title: '', cell: (repository) => <Actions repository={repository} /> },
            ]}
          />
        </Section>
      )}
      {canChange && param('do') === 'add-repository' && (
        <AddRepositoryPanel isFirst={repositories.length === 0} onCreated={setIssued} />
      )}
      {chosen && param('do') === 'sheet' && (
        <SheetPanel
          repository={chosen}
          issued={issued?.repository.id === chosen.id ? issued : undefined}
          offersSchedule={!hasSchedule && !chosen.read_only}
        />
      )}
      {chosen && param('do') === 'edit-repository' && <EditRepositoryPanel repository={chosen} />}
      {chosen && param('do') === 'new-sheet' && <NewSheetPanel repository={chosen} onIssued={setIssued} />}
      {chosen && param('do') === 'confirm-sheet' && <ConfirmSheetPanel repository={chosen} />}
      {chosen && param('do') === 'test-repository' && (
        <ConfirmPanel
          action={`Test ${chosen.name}`}
          command={holm('backup repository test', [chosen.name])}
          request={() => testFromAllNodes(chosen)}
        >
          <p>Holm tests whether each node can use the repository. Your backups are not changed.</p>
        </ConfirmPanel>
      )}
      {chosen && job && (
        <ConfirmPanel
          action={`${job.label} ${chosen.name}`}
          command={job.command(chosen.name)}
          isDestructive={job.isDestructive}
          request={() => begin(job, chosen.id)}
        >
          <p>{job.text}</p>
        </ConfirmPanel>
      )}
      {chosen && param('do') === 'remove-repository' && (
        <ConfirmPanel
          action={`Remove ${chosen.name}`}
          isDestructive
          command={holm('backup repository delete', [chosen.name])}
          notice={`Removed repository ${chosen.name}. Its files stay in the store.`}
          request={() => write('delete', '/v1/backup-repositories/{repository}', { path: { repository: chosen.id } })}
        >
          <Callout
            tone="bad"
            text="The cluster forgets these backups and its key to them. Their files stay in the store, but you need the passphrase to read them again."
          />
        </ConfirmPanel>
      )}
    </>
  );
}
