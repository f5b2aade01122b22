import type { VNode } from 'preact';
import { useEffect, useMemo, useState } from 'preact/hooks';
import { read, routeUrl } from '../api/client';
import { asProblem, type Problem } from '../api/problem';
import { send } from '../api/transport';
import type { Backup } from '../api/types';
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
  /** Ends with a slash. The names of directories do too. */
  folder?: { path: string; names: string[] };
  saved?: string;
  problem?: Problem;
  isBusy?: boolean;
}

/** Browses the file system in a backup, and downloads single files. */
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
  const [path, setPath] = useState('/');
  const [{ folder, saved, problem, isBusy }, setView] = useState<View>({});
  const latest = useMemo(() => ({ request: new AbortController() }), []);

  async function open(wanted: string): Promise<void> {
    latest.request.abort();
    latest.request = new AbortController();
    const { signal } = latest.request;
    setPath(wanted);
    setView(({ folder }) => ({ folder, isBusy: true }));
    try {
      const url = routeUrl('get', '/v1/backups/{backup}/file', {
        path: request.path,
        query: { path: wanted, volume: volume || undefined },
      });
      const response = await send(url, {
        headers: request.project ? { 'Holm-Project': request.project } : {},
        signal,
        limitMs: STORE_LIMIT_MS,
      });
      if (response.headers.get('Content-Type')?.startsWith('text/plain')) {
        setView({
          folder: { path: wanted.replace(/\/*$/, '/'), names: (await response.text()).split('\n').filter(Boolean) },
        });
        return;
      }
      const [name, content] = [wanted.split('/').at(-1) ?? 'file', await response.blob()];
      saveFile(name, content);
      setView(({ folder }) => ({
        folder,
        saved: `Your browser saves ${name} (${bytes(content.size)}) among its downloads.`,
      }));
    } catch (error) {
      if (!signal.aborted) setView(({ folder }) => ({ folder, problem: asProblem(error) }));
    }
  }

  useEffect(() => {
    setView({});
    void open('/');
    return () => latest.request.abort();
  }, [volume]);

  const entry = (label: string, target: string): VNode => (
    <li key={label}>
      <button type="button" class="link-button mono" onClick={() => open(target)}>
        {label}
      </button>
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
      <form
        class="path-form"
        onSubmit={(event) => {
          event.preventDefault();
          void open(path);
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
          {folder.names.slice(0, NAMES_MAX).map((name) => entry(name, folder.path + name))}
          {folder.names.length === 0 && <li class="muted">This folder is empty.</li>}
          {folder.names.length > NAMES_MAX && (
            <li class="muted">
              To get one of the other {number(folder.names.length - NAMES_MAX)} files, type its path.
            </li>
          )}
        </ul>
      )}
      <Copyable
        label="Equivalent command"
        text={holm('backup extract', [referenceOf(backup), path], { volume, project: request.project })}
      />
    </InfoPanel>
  );
}
