// One figure per topic. Each tile filters the list below it.

import type { VNode } from 'preact';
import { here } from '../shell/router';
import { number } from '../text/units';
import { type Assessment, type Level, TOPICS, type Topic } from './assessment';

interface Wording {
  title: string;
  good: string;
  /** Replaces the figure if the topic applies to no cell. */
  none?: string;
  bad?: string;
  warn?: string;
  info?: string;
}

export const WORDINGS: Record<Topic, Wording> = {
  health: { title: 'Health', good: 'healthy', bad: 'with problems', warn: 'with warnings' },
  backups: { title: 'Backups', good: 'current', warn: 'missing or old', none: 'No VM needs one' },
  releases: { title: 'Releases', good: 'current', warn: 'to upgrade', info: 'on an older one' },
  updates: { title: 'Host updates', good: 'up to date', bad: 'failed', warn: 'due', info: 'available' },
  rollouts: {
    title: 'Rollouts',
    good: 'finished',
    bad: 'failed',
    warn: 'ahead',
    info: 'unfinished',
    none: 'No rollouts',
  },
};

const PARTS = ['bad', 'warn', 'info', 'unknown'] as const;

export function toneOfLevel(level: Level): string {
  return level === 'unknown' || level === 'none' ? 'neutral' : level;
}

interface TilesProps {
  assessments: Assessment[];
  current?: Topic;
  newest?: string;
  hasRollouts: boolean;
}

export function TopicTiles({ assessments, current, newest, hasRollouts }: TilesProps): VNode {
  return (
    <nav class="tiles" aria-label="Topics">
      {TOPICS.map((topic) => {
        const wording = WORDINGS[topic];
        const amount = (level: Level): number => assessments.filter(({ levels }) => levels[topic] === level).length;
        const total = assessments.length - amount('none');
        const parts = PARTS.filter((level) => amount(level) > 0);
        return (
          <a
            key={topic}
            class="card padded"
            href={here({ topic: topic === current ? '' : topic, rows: '' })}
            aria-current={topic === current}
          >
            <span class="label">{wording.title}</span>{' '}
            {total === 0 ? (
              <span class="muted">{topic === 'rollouts' && !hasRollouts ? '–' : wording.none}</span>
            ) : (
              <>
                <span>
                  <span class="figure">{number(amount('good'))}</span>{' '}
                  <span class="muted">
                    of {number(total)} {topic === 'releases' && newest ? `on ${newest}` : wording.good}
                  </span>
                </span>
                <span class="shares" aria-hidden="true">
                  {(['good', ...parts.toReversed()] as const).map(
                    (level) =>
                      amount(level) > 0 && (
                        <span key={level} class={toneOfLevel(level)} style={{ flexGrow: amount(level) }} />
                      ),
                  )}
                </span>
                <span class="parts">
                  {parts.map((level) => (
                    <span key={level} class={`${toneOfLevel(level)} toned`}>
                      {' '}
                      {number(amount(level))} {level === 'unknown' ? level : wording[level]}
                    </span>
                  ))}
                </span>
              </>
            )}
          </a>
        );
      })}
    </nav>
  );
}
