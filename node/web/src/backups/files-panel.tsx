import type { VNode } from 'preact';
import { useEffect, useMemo, useState } from 'preact/hooks';
import { read, routeUrl } from '../api/client';
import { asProblem, type Problem } from '../api/problem';
import { send } from '../api/transport';
import type { Backup, BackupFile, BackupFiles } from '../api/types';
import { useQuery } from '../live/query';
import { holm } from '../text/command';
import { saveFile } from '../text/files';
import { bytes, moment, number } from '../text/units';
import { Callout, ProblemCallout } from '../widgets/callout';
import { Copyable } from '../widgets/copyable';
import { choicesOf, SelectField, TextField } from '../widgets/fields';
import { InfoPanel } from '../widgets/panel';
import { ofBackup, referenceOf, STORE_LIMIT_MS } from './backup-panels';

const NAMES_MAX = 500;

interface View {
  /** The path ends with a slash. `partitions` describes all partitions of the disk. */
  folder?: BackupFiles & { path: string; partitions: string | null };
  saved?: string;
  problem?: Problem;
  isBusy?: boolean;
}

/** Browses the file system in a backup, and downloads files and folders. */
export function FilesPanel({ backup }: { backup: Backup }): VNode {
  const request = ofBackup(backup);
  const record = useQuery(
    backup.id,
    (signal) => read('/v1/backups/{backup}/record', { ...request, signal, limitMs: STORE_LIMIT_MS }),
    { isPreview: true },
  );
  const volumes = ((record.data as { volumes?: { name: string }[] } | undefined)?.volumes ?? []).map(
    ({ name }) => name,
  );
  const [volume, setVolume] = useState('');
  const [partition, setPartition] = useState('');
  const [path, setPath] = useState('/');
  const [{ folder, saved, problem, isBusy }, setView] = useState<View>({});
  const latest = useMemo(() => ({ request: new AbortController() }), []);

  async function open(wanted: string, from: number | undefined, as?: 'file' | 'tar'): Promise<void> {
    latest.request.abort();
    latest.request = new AbortController();
    const { signal } = latest.request;
    setPath(wanted);
    setView(({ folder }) => ({ folder, isBusy: true }));
    const get = (format?: string): Promise<Response> => {
      const url = routeUrl('get', '/v1/backups/{backup}/file', {
        path: request.path,
        query: { path: wanted, volume: volume || undefined, partition: from, format },
      });
      return send(url, {
        headers: request.project ? { 'Holm-Project': request.project } : {},
        signal,
        limitMs: STORE_LIMIT_MS,
      });
    };
    try {
      if (!as) {
        const response = await get('json');
        const listing = (await response.json()) as BackupFiles;
        if (listing.is_directory) {
          const partitions = response.headers.get('Holm-Partitions');
          setView({ folder: { ...listing, path: wanted.replace(/\/*$/, '/'), partitions } });
          return;
        }
      }
      const base = wanted.split('/').filter(Boolean).at(-1) ?? 'root';
      const response = await get(as === 'tar' ? as : undefined);
      const [name, content] = [as === 'tar' ? `${base}.tar` : base, await response.blob()];
      const used = Number(response.headers.get('Holm-Partition'));
      const source = used ? ` from partition ${used}` : '';
      saveFile(name, content);
      setView(({ folder }) => ({
        folder,
        saved: `Your browser saves ${name} (${bytes(content.size)})${source} among its downloads.`,
      }));
    } catch (error) {
      if (!signal.aborted) setView(({ folder }) => ({ folder, problem: asProblem(error) }));
    }
  }

  useEffect(() => {
    setView({});
    setPartition('');
    void open('/', undefined);
    return () => latest.request.abort();
  }, [volume]);

  const entry = (label: string, target: string, file?: BackupFile): VNode => (
    <li key={label}>
      <button
        type="button"
        class="link-button mono"
        onClick={() => open(target, folder?.partition, file?.kind === 'file' ? 'file' : undefined)}
      >
        {label}
      </button>
      {file?.kind === 'file' && <span class="muted">{bytes(file.size_bytes)}</span>}
      {file && <span class="muted">{moment(file.modified_at)}</span>}
    </li>
  );
  return (
    <InfoPanel title={`Files of ${backup.vm} on ${moment(backup.taken_at)}`}>
      {volumes.length > 0 && (
        <SelectField
          label="Disk"
          value={volume}
          onChange={setVolume}
          choices={[['', 'Root disk'], ...choicesOf(volumes)]}
        />
      )}
      {(problem || partition || folder?.partitions?.includes(';')) && (
        <TextField
          label="Partition"
          type="number"
          min={0}
          value={partition}
          onChange={setPartition}
          placeholder="The largest one that has the path"
          help={folder?.partitions ?? undefined}
        />
      )}
      <form
        class="path-form"
        onSubmit={(event) => {
          event.preventDefault();
          void open(path, partition ? Number(partition) : undefined);
        }}
      >
        <TextField label="Path" value={path} onChange={setPath} required />
        <button type="submit" class="button" aria-busy={isBusy}>
          Open
        </button>
      </form>
      {problem && <ProblemCallout problem={problem} />}
      <div aria-live="polite">{saved && <Callout tone="good" text={saved} />}</div>
      {folder && (
        <ul class="card list" aria-label={folder.path}>
          {folder.path !== '/' && entry('Up one folder', folder.path.replace(/[^/]+\/$/, ''))}
          {folder.items
            .slice(0, NAMES_MAX)
            .map((file) =>
              entry(file.kind === 'directory' ? `${file.name}/` : file.name, folder.path + file.name, file),
            )}
          {folder.items.length === 0 && <li class="muted">This folder is empty.</li>}
          {folder.items.length > NAMES_MAX && (
            <li class="muted">
              To get one of the other {number(folder.items.length - NAMES_MAX)} files, type its path.
            </li>
          )}
        </ul>
      )}
      {folder && (
        <div class="path-form">
          <span class="muted">{folder.partition > 0 && `This folder is in partition ${folder.partition}.`}</span>
          <button type="button" class="button" onClick={() => open(folder.path, folder.partition, 'tar')}>
            Download folder as tar
          </button>
        </div>
      )}
      <Copyable
        label="Equivalent command"
        text={holm('backup extract', [referenceOf(backup), path], { volume, partition, project: request.project })}
      />
    </InfoPanel>
  );
}
