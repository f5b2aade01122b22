import { expect, test } from 'vitest';
import type { UsbEntry } from '../api/types';
import { criteriaOf, type Match, suggestedMatch } from './selector';

const PRINTER: UsbEntry = { node: 'n1', port: 'hc/2', usb_id: '04b8:0e15', serial: 'A1', state: 'unused' };

test.each<[string, Partial<UsbEntry>, Match]>([
  ['its own second name', { name: 'receipts' }, 'id'],
  ['another model', { port: 'hc/3', usb_id: '0403:6001' }, 'id'],
  ['an equal device on another node', { node: 'n2', port: 'hc/3' }, 'id'],
  ['the same model', { port: 'hc/3', serial: 'B2' }, 'serial'],
  ['the same serial number', { port: 'hc/3' }, 'port'],
])('the suggestion distinguishes a device from %s', (_, other, match) => {
  expect(suggestedMatch(PRINTER, [PRINTER, { ...PRINTER, ...other }])).toBe(match);
});

test('an equal device without a serial number needs its port', () => {
  const plain = { ...PRINTER, port: 'hc/3', serial: null };
  expect(suggestedMatch(plain, [PRINTER, plain])).toBe('port');
});

test('each match sets only its own criteria', () => {
  expect((['id', 'serial', 'port'] as const).map((match) => criteriaOf(PRINTER, match))).toEqual([
    { usbId: '04b8:0e15', serial: '', ports: '' },
    { usbId: '04b8:0e15', serial: 'A1', ports: '' },
    { usbId: '', serial: '', ports: 'n1=hc/2' },
  ]);
});
