// The findings of `holm check`, which the node evaluates.

import type { VNode } from 'preact';
import { read } from '../api/client';
import type { CheckReport, Finding } from '../api/types';
import { type Query, useQuery } from '../live/query';
import type { RiskQuery } from '../risks/risk-card';
import { mayOpen } from '../session/session';
import { href } from '../shell/router';
import { beginsWithFleet } from '../shell/site';
import { count } from '../text/units';
import { Badge } from '../widgets/badge';
import { Icon } from '../widgets/icon';
import { NextActions } from '../widgets/next-actions';
import { Prose } from '../widgets/prose';
import { bySeverity, isAboutCells, toneOf, verdicts } from './severity';

/** A node that stops responding causes no event while the cluster has no quorum. */
const REFRESH_MS = 5000;
/** Longer than the time for which a small cluster reuses a report. */
const GAP_MS = 1500;
const CELL_FINDINGS_MAX = 3;

/** The section with the details of each check. */
const SECTIONS: Record<string, string> = {
  alerts: 'alerts',
  backups: 'backups',
  cells: 'cells',
  conditions: 'nodes',
  copies: 'vms',
  disks: 'nodes',
  guests: 'nodes',
  hypervisors: 'nodes',
  nodes: 'nodes',
  restores: 'vms',
  scheduler: 'what-if',
  shutdown: 'nodes',
  snapshots: 'vms',
  vms: 'vms',
};

export function useCheck(isAllowed: boolean): Query<CheckReport> {
  return useQuery(isAllowed ? 'check' : null, (signal) => read('/v1/check', { signal }), {
    refreshMs: () => REFRESH_MS,
    gapMs: GAP_MS,
  });
}

interface VerdictProps {
  findings: Finding[];
  risks: RiskQuery;
  /** Replaces "no problems" on a page that also shows the problems of other sites. */
  goodLabel?: string;
}

export function Verdict({ findings, risks, goodLabel }: VerdictProps): VNode {
  return (
    <>
      {verdicts(findings, risks).map((status) => (
        <Badge key={status.label} {...status} label={(status.tone === 'good' && goodLabel) || status.label} />
      ))}
    </>
  );
}

/** The worst findings come first. Tips and passed checks are folded away, except for the quorum. */
export function Findings({ report }: { report: CheckReport }): VNode {
  const isFolded = (finding: Finding): boolean => finding.tip || (finding.level === 'ok' && finding.check !== 'quorum');
  const folded = report.findings.filter(isFolded);
  const open = bySeverity(report.findings.filter((finding) => !isFolded(finding)));
  // Many cells would bury the findings about the top's own nodes. The fleet shows them in full.
  const ofCells = open.filter(isAboutCells);
  const [worstOfCells] = beginsWithFleet() && ofCells.length > CELL_FINDINGS_MAX ? ofCells : [];
  return (
    <div class="card">
      <ul class="list grow">
        {worstOfCells && (
          <li class={toneOf(worstOfCells)}>
            <Icon name={toneOf(worstOfCells)} />
            <p class="grow">{count(ofCells.length, 'finding')} about cells</p>
            <a class="label" href={href([])}>
              fleet
            </a>
          </li>
        )}
        {open
          .filter((finding) => !(worstOfCells && isAboutCells(finding)))
          .map((finding) => {
            const { level, check, message, problem } = finding;
            const section = SECTIONS[check];
            const page = problem?.action.page ?? (section && [section]);
            return (
              <li key={`${check} ${message}`} class={toneOf(finding)}>
                <Icon name={toneOf(finding)} />
                <p class="grow">
                  <span class="hidden">{level}: </span>
                  <Prose text={message} />
                  <NextActions actions={finding.next_actions?.filter((action) => action.page.length > 0)} />
                </p>
                {page && mayOpen(page[0]) ? (
                  <a class="label" href={href(page)}>
                    {check}
                  </a>
                ) : (
                  <span class="label">{check}</span>
                )}
              </li>
            );
          })}
      </ul>
      {folded.length > 0 && (
        <details class="card-foot more">
          <summary>Passed checks and tips ({folded.length})</summary>
          {folded.map(({ check, message }) => (
            <p key={`${check} ${message}`} class="muted">
              {check}: {message}
            </p>
          ))}
        </details>
      )}
    </div>
  );
}
