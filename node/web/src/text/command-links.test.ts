import { expect, test } from 'vitest';
import { placeOf } from './command-links';

const place = (line: string) => placeOf(line, (name) => (name === 'till' ? 'id-1' : undefined));

test('a command leads to its page or form', () => {
  expect(place('holm vm explain till')).toMatchObject({
    label: 'till › Placement',
    path: ['vms', 'id-1', 'placement'],
  });
  expect(place('holm node replace n2')).toMatchObject({ path: ['nodes', 'n2'], form: 'replace' });
  expect(place('holm vm set till --any-node')).toMatchObject({ form: 'recovery' });
  expect(place('holm vm explain NAME')).toMatchObject({ path: ['vms'] });
});

test('a command stays if the page would do something else', () => {
  const lines = [
    'holm vm delete unknown',
    'holm vm rebuild till --image old',
    'holm backup restore --all',
    'holm node remove n1 --force',
    'holmd recover',
  ];
  expect(lines.filter(place)).toEqual([]);
});

test('a command for a named repository opens its form', () => {
  const place = (command: string): unknown => placeOf(`holm backup repository ${command}`, () => undefined);
  expect(place('take-over nas')).toMatchObject({ label: 'nas › Take over', form: 'take-over', target: 'nas' });
  expect(place('set nas --test-passphrase')).toMatchObject({ form: 'confirm-sheet', target: 'nas' });
  expect(place('scan NAME')).toEqual({ label: 'Backups', path: ['backups'] });
});
