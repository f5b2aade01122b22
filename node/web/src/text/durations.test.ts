import { expect, test } from 'vitest';
import { durationInWords, exactDuration, parseSeconds } from './durations';

test('durations are shown without rounding', () => {
  expect([0, 61, 5400, 172_800].map(exactDuration)).toEqual(['0 s', '61 s', '90 min', '2 d']);
});

test('durations in sentences are not rounded either', () => {
  expect([0.5, 5400, 86_400].map(durationInWords)).toEqual(['0.5 seconds', '90 minutes', '1 day']);
});

test('durations other than zero need a unit', () => {
  expect(['0', '15s', ' 90 min ', '1.1H', '2 days'].map(parseSeconds)).toEqual([0, 15, 5400, 3960, 172_800]);
  expect(['2', '', '-1s', '5 ms', '1 month', '1,5h'].flatMap((text) => parseSeconds(text) ?? [])).toEqual([]);
});
