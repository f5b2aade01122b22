import type { VNode } from 'preact';
import { list } from '../api/client';
import type { BackupRepository } from '../api/types';
import { type Query, useQuery } from '../live/query';
import { may } from '../session/session';
import { choicesOf, SelectField } from '../widgets/fields';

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
  const cause = protection === 'not-versioned' ? 'the bucket has no versioning' : 'its credentials can delete versions';
  return `This repository is not protected against ransomware, because ${cause}.`;
}

export function localTimeZone(): string {
  return Intl.DateTimeFormat().resolvedOptions().timeZone;
}
