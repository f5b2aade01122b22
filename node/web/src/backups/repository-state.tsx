import type { VNode } from 'preact';
import { list } from '../api/client';
import type { BackupRepository } from '../api/types';
import { type Query, useQuery } from '../live/query';
import { may } from '../session/session';
import { choicesOf, SelectField } from '../widgets/fields';

/** The node writes to the store before it responds. */
export const WRITE_LIMITS = { limitMs: 3 * 60_000, retryLimitMs: 3 * 60_000 };

export function useRepositories(): Query<BackupRepository[]> {
  return useQuery(may('GET /v1/backup-repositories') ? 'repositories' : null, (signal) =>
    list('/v1/backup-repositories', { signal }),
  );
}

export function writableNames(repositories: BackupRepository[]): string[] {
  return repositories.filter(({ read_only }) => !read_only).map(({ name }) => name);
}

/** Appears only if there is a choice. */
export function RepositoryField({
  names,
  ...field
}: {
  names: string[];
  value: string;
  onChange: (name: string) => void;
}): VNode | null {
  return names.length > 1 ? <SelectField label="Repository" {...field} choices={choicesOf(names)} /> : null;
}

export function protectionWarning({ protection }: BackupRepository): string | undefined {
  if (!protection || protection === 'protected') return undefined;
  return protection === 'not-versioned'
    ? 'This repository is not protected against ransomware, because the bucket has no versioning.'
    : 'This repository may not be protected against ransomware. The store did not prove that the credentials cannot delete versions.';
}

export function localTimeZone(): string {
  return Intl.DateTimeFormat().resolvedOptions().timeZone;
}
