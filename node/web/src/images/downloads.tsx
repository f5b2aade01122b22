import type { VNode } from 'preact';
import { read, write } from '../api/client';
import type { CatalogImage, ImageDownload } from '../api/types';
import { type Query, useQuery } from '../live/query';
import { everyProject, homeProject, isAdministrator } from '../session/session';
import { notify } from '../shell/notices';
import { panelHref, panelTarget, param } from '../shell/router';
import { holm } from '../text/command';
import { Badge } from '../widgets/badge';
import { ConfirmPanel } from '../widgets/confirm-panel';
import { useDraft } from '../widgets/draft';
import { type Choice, nameError, SelectField, TextField } from '../widgets/fields';
import { Section } from '../widgets/page';
import { FormPanel } from '../widgets/panel';
import { ProjectField } from '../widgets/project-field';
import { Prose } from '../widgets/prose';
import { projectColumn, RowAction, Table } from '../widgets/table';
import { addressArgument, addressError, catalogLabel, checksumError, fileNameOf } from './download';
import { TransferProgress } from './transfer-progress';
import { suggestedName } from './upload';

export const DEFAULT_DISTRIBUTION = 'debian';

export function useCatalog(): Query<CatalogImage[]> {
  return useQuery('catalog', async (signal) => (await read('/v1/image-catalog', { signal })).items, {
    isPreview: true,
  });
}

function isRunning({ state }: ImageDownload): boolean {
  return state === 'downloading' || state === 'importing';
}

/** A successful download is listed only if it has warnings. */
export function Downloads(): VNode | null {
  const { project } = everyProject();
  // Progress causes no events. Opening or closing a form also reads the downloads again.
  const { data } = useQuery(
    `downloads ${param('do')}`,
    async (signal) => (await read('/v1/image-downloads', { project, signal })).items,
    {
      refreshMs: (all) => (all.some(isRunning) ? 1000 : undefined),
    },
  );
  const shown = data?.filter(({ state, warnings }) => state !== 'succeeded' || warnings.length > 0) ?? [];
  const doomed = panelTarget('end-download', shown);
  if (shown.length === 0) return null;
  return (
    <Section title="Downloads">
      <Table
        label="Downloads"
        rows={shown}
        rowKey={({ id }) => id}
        columns={[
          { title: 'Name', cell: ({ name }) => <span class="name">{name}</span> },
          projectColumn(shown),
          { title: 'For VM', cell: ({ vm }) => vm ?? '' },
          { title: 'State', cell: ({ state }) => <Badge label={state} tone={state === 'failed' ? 'bad' : 'info'} /> },
          {
            title: 'Details',
            cell: (one) =>
              isRunning(one) ? (
                <TransferProgress verb="Downloaded" doneBytes={one.done_bytes} totalBytes={one.total_bytes} />
              ) : (
                <span class="lines">
                  <span>
                    <Prose text={one.failure ?? one.warnings.join('. ')} />
                  </span>
                </span>
              ),
          },
          {
            title: '',
            cell: (one) =>
              one.state !== 'importing' && (
                <RowAction
                  verb={isRunning(one) ? 'Cancel' : 'Dismiss'}
                  name={one.name}
                  href={panelHref('end-download', one.id)}
                />
              ),
          },
        ]}
      />
      {doomed && (
        <ConfirmPanel
          action={isRunning(doomed) ? 'Cancel download' : 'Dismiss download'}
          request={() =>
            write('delete', '/v1/image-downloads/{download}', {
              path: { download: doomed.id },
              project: doomed.project,
            })
          }
        >
          <p>
            {isRunning(doomed)
              ? `The node discards the part of ${doomed.name} that it has.${doomed.vm ? ` VM ${doomed.vm} is not created.` : ''}`
              : `This only removes ${doomed.name} from the list of downloads.`}
          </p>
        </ConfirmPanel>
      )}
    </Section>
  );
}

interface AddressFieldsProps {
  address: string;
  checksum: string;
  onChange: (change: { address?: string; checksum?: string }) => void;
}

export function AddressFields({ address, checksum, onChange }: AddressFieldsProps): VNode {
  return (
    <>
      <TextField
        label="URL"
        required
        value={address}
        error={addressError(address)}
        onChange={(text) => onChange({ address: text.trim() })}
        help="A disk image, an appliance or an ISO. The node downloads it, so the node must be able to reach this address."
      />
      <TextField
        label="SHA-256"
        placeholder="Optional"
        value={checksum}
        error={checksumError(checksum)}
        onChange={(text) => onChange({ checksum: text.trim() })}
        help="The import fails if the file does not have this checksum."
      />
    </>
  );
}

export function DownloadPanel(): VNode {
  const { data: catalog = [], problem } = useCatalog();
  const source = catalog.findLast(({ distribution }) => distribution === DEFAULT_DISTRIBUTION)?.name ?? '';
  const { values, edit, bind } = useDraft({
    source,
    address: '',
    checksum: '',
    name: undefined as string | undefined,
    project: homeProject(),
  });
  const listed = catalog.find(({ name }) => name === values.source);
  const name = values.name ?? listed?.image_name ?? suggestedName(fileNameOf(values.address));
  const checksum = listed ? undefined : values.checksum || undefined;
  const choices: Choice<string>[] = catalog.map((one) => [one.name, catalogLabel(one)]);
  if (isAdministrator()) choices.push(['url', 'From a URL…']);

  async function submit(): Promise<undefined> {
    const body = { source: listed?.name ?? values.address, name, checksum };
    await write('post', '/v1/image-downloads', { project: values.project, body });
    notify(`Downloading image ${name}.`);
  }

  return (
    <FormPanel
      title="Download image"
      submitLabel="Download image"
      isBlocked={!values.source}
      onSubmit={submit}
      command={holm('image import', [listed?.name ?? addressArgument(values.address)], {
        name,
        sha256: checksum,
        project: values.project,
      })}
    >
      <SelectField
        label="Source"
        {...bind('source')}
        choices={choices}
        help={
          problem?.message ?? (listed && 'The node downloads the official image, and verifies its published checksum.')
        }
      />
      {values.source === 'url' && <AddressFields {...values} onChange={edit} />}
      <TextField label="Name" required value={name} error={nameError(name)} onChange={(text) => edit({ name: text })} />
      <ProjectField {...bind('project')} />
    </FormPanel>
  );
}
