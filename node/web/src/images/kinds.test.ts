import { expect, test } from 'vitest';
import type { Image } from '../api/types';
import { isRelease, kindLabel } from './kinds';

const image = (kind: Image['kind'], properties: Image['properties'] = {}) => ({ kind, properties }) as Image;

test('a release is not labelled as a kernel', () => {
  expect(kindLabel(image('kernel', { 'holm:release': '0.5.1' }))).toBe('Holm release 0.5.1');
  expect(kindLabel(image('kernel', { 'holm:initramfs': 'true' }))).toBe('Initramfs');
  expect(kindLabel(image('kernel'))).toBe('Kernel');
});

test('the property does not make a disk a release', () => {
  expect(isRelease(image('raw-disk', { 'holm:release': '0.5.1' }))).toBe(false);
});
