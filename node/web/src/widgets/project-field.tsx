import type { VNode } from 'preact';
import { list } from '../api/client';
import { useQuery } from '../live/query';
import { ANY_SITE, type Guarded } from '../session/rights';
import { currentUser, may } from '../session/session';
import { choicesOf, SelectField } from './fields';

/** Appears only if the user has more than one project to choose from. */
export function ProjectField({
  value,
  onChange,
  route,
}: {
  value: string;
  onChange: (project: string) => void;
  /** Offers only the projects in which the user may use this route. */
  route?: Guarded;
}): VNode | null {
  const hasChoice = may('GET /v1/projects') && !currentUser().project;
  const projects = useQuery(hasChoice ? 'projects' : null, (signal) => list('/v1/projects', { signal }));
  const names = (projects.data ?? [])
    .map(({ name }) => name)
    .filter((project) => !route || may(route, { project, cell: ANY_SITE }));
  return names.length > 1 ? (
    <SelectField label="Project" value={value} onChange={onChange} choices={choicesOf(names)} />
  ) : null;
}
