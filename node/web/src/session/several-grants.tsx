// A person with several grants. A request has one project, so the page shows either one of their projects or, with a grant
// for all projects, all of them. Only such a person loads this module.

import type { VNode } from 'preact';
import { list } from '../api/client';
import { remoteCell } from '../api/remote';
import { defaultHeaders } from '../api/transport';
import type { Grant, WhoAmI } from '../api/types';
import { useQuery } from '../live/query';
import { href, segments } from '../shell/router';
import { grantText } from '../text/grants';
import { meetsAll } from '../text/selectors';
import { cellsOfGrant, grantsOf } from './rights';
import { currentUser } from './session';
import './several-grants.css';

/** Each tab keeps its own choice, also when it changes the site. */
const PROJECT_KEY = 'holm.project';
const ALL = '';
/** Labels can change without an event that this person sees. */
const REFRESH_MS = 30_000;

function projectsOf(grants: Grant[]): string[] {
  const projects = new Set(grants.map(({ project }) => project ?? ALL));
  return [...projects].sort((a, b) => Number(b === ALL) - Number(a === ALL));
}

async function findCells(grants: Grant[], signal?: AbortSignal): Promise<void> {
  const limited = grants.filter(({ cells }) => cells.length > 0);
  const seesAll = grants.some(({ project, cells }) => !project && cells.length === 0);
  const found = new Map<Grant, Set<string>>();
  for (const [project, some] of Map.groupBy(limited, (grant) => (!seesAll && grant.project) || 'default')) {
    const all = await list('/v1/cells', { project, query: { consistency: 'stale' }, isDirect: true, signal });
    for (const grant of some) {
      found.set(grant, new Set(all.filter(({ labels }) => meetsAll(grant.cells, labels)).map(({ name }) => name)));
    }
  }
  if (!signal?.aborted) cellsOfGrant.value = found;
}

/** The user with the chosen project. On the page of a cell, only the grants for that cell remain. */
export async function withChosenProject(user: WhoAmI): Promise<WhoAmI> {
  const held = grantsOf(user);
  await findCells(held);
  const covers = (grant: Grant): boolean =>
    cellsOfGrant
      .peek()
      .get(grant)
      ?.has(remoteCell ?? '') ?? true;
  const grants = remoteCell ? held.filter(covers).map((grant) => ({ ...grant, cells: [] })) : held;
  const projects = projectsOf(grants);
  const project = projects.find((one) => one === sessionStorage.getItem(PROJECT_KEY)) ?? projects[0];
  // Without the header, the node would use the project of the first grant.
  defaultHeaders['Holm-Project'] = project || 'default';
  return { ...user, grants, project: project || null };
}

/** Loads the page again, so that no record of one project is shown as another's. */
function choose(project: string): void {
  sessionStorage.setItem(PROJECT_KEY, project);
  location.assign(href(segments().slice(0, 1)));
}

/** Lists the grants, offers their projects, and keeps their cells current. */
export function SeveralGrants(): VNode {
  const user = currentUser();
  const grants = grantsOf(user);
  const projects = projectsOf(grants);
  useQuery('cells-of-grants', (signal) => findCells(grants, signal), {
    isChangedBy: ({ what }) => what.startsWith('cell '),
    refreshMs: () => REFRESH_MS,
    gapMs: 1000,
  });
  return (
    <div class="account grants">
      {projects.length > 1 && (
        <select
          aria-label="Shown project"
          value={user.project ?? ALL}
          onChange={(event) => choose(event.currentTarget.value)}
        >
          {projects.map((project) => (
            <option key={project} value={project}>
              {project ? `Project ${project}` : 'All projects'}
            </option>
          ))}
        </select>
      )}
      <ul class="muted" aria-label="Your grants">
        {grants.map(grantText).map((text) => (
          <li key={text}>{text}</li>
        ))}
      </ul>
    </div>
  );
}
