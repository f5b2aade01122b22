import type { VNode } from 'preact';
import { list } from '../api/client';
import { useQuery } from '../live/query';
import { may } from '../session/session';
import { choicesOf, SelectField } from './fields';

/** Appears only if the user has more than one project to choose from. */
export function ProjectField({
  value,
  onChange,
}: {
  value: string;
  onChange: (project: string) => void;
}): VNode | null {
  const projects = useQuery(may('GET /v1/projects') ? 'projects' : null, (signal) => list('/v1/projects', { signal }));
  const names = projects.data?.map((project) => project.name) ?? [];
  return names.length > 1 ? (
    <SelectField label="Project" value={value} onChange={onChange} choices={choicesOf(names)} />
  ) : null;
}
