import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { write } from '../api/client';
import type { BackupRepository, Operation } from '../api/types';
import { follow } from '../operations/follow';
import { may } from '../session/session';
import { panelHref, panelTarget, param } from '../shell/router';
import { holm } from '../text/command';
import { bytes, number } from '../text/units';
import { Badge } from '../widgets/badge';
import { Callout } from '../widgets/callout';
import { ConfirmPanel } from '../widgets/confirm-panel';
import { Menu } from '../widgets/menu';
import { ButtonLink, Section } from '../widgets/page';
import { Age, Prose } from '../widgets/prose';
import { Table } from '../widgets/table';
import { AddRepositoryPanel, EditRepositoryPanel } from './repository-panels';
import { protectionWarning } from './repository-state';
import { SheetPanel } from './sheet-panel';

interface Job {
  label: string;
  text: string;
  command: (name: string) => string;
  begin: (path: { repository: string }) => Promise<Operation>;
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
    text: 'Holm removes the data of expired and deleted backups from the store, which frees space.',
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
    text: 'This cluster becomes the only one that writes to the repository. Do this only if its former cluster no longer exists, because the backups of that cluster stop.',
    command: (name) => holm('backup repository take-over', [name]),
    begin: (path) => write('post', '/v1/backup-repositories/{repository}/take-over', { path }),
    isOffered: ({ read_only, earlier_versions }) => read_only && !earlier_versions,
  },
};

function Actions({ repository }: { repository: BackupRepository }): VNode {
  const { id, name } = repository;
  const jobs = Object.entries(JOBS).filter(([, { isOffered }]) => isOffered?.(repository) ?? true);
  return (
    <Menu
      label="Actions"
      subject={name}
      items={[
        { label: 'Recovery sheet', href: panelHref('sheet', id) },
        { label: 'Edit', href: panelHref('edit-repository', id) },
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
  const [created, setCreated] = useState<{ repository: BackupRepository; passphrase: string }>();
  // The sheet of a new repository must not wait for the list.
  const known = created ? [...repositories, created.repository] : repositories;
  const chosen = canChange ? panelTarget(param('do'), known) : undefined;
  const job = Object.entries(JOBS).find(([form]) => form === param('do'))?.[1];
  const begin = async ({ begin }: Job, repository: string): Promise<undefined> => {
    follow(await begin({ repository }));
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
                cell: ({ backups, damaged_backups }) => (
                  <>
                    {number(backups)}{' '}
                    {damaged_backups > 0 && <Badge label={`${number(damaged_backups)} damaged`} tone="bad" />}
                  </>
                ),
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
        <AddRepositoryPanel
          isFirst={repositories.length === 0}
          onCreated={(repository, passphrase) => setCreated({ repository, passphrase })}
        />
      )}
      {chosen && param('do') === 'sheet' && (
        <SheetPanel
          repository={chosen}
          passphrase={created?.repository.id === chosen.id ? created.passphrase : undefined}
          offersSchedule={!hasSchedule && !chosen.read_only}
        />
      )}
      {chosen && param('do') === 'edit-repository' && <EditRepositoryPanel repository={chosen} />}
      {chosen && job && (
        <ConfirmPanel
          action={`${job.label} ${chosen.name}`}
          command={job.command(chosen.name)}
          isDestructive={job === JOBS['take-over']}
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
