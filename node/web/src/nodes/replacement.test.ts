import { afterEach, expect, test, vi } from 'vitest';
import { inCell } from '../text/command';
import { adoptCommand, joinCommand, readSetup } from './replacement';

afterEach(() => vi.unstubAllGlobals());

function refuseWith(status: number, code: string): void {
  vi.stubGlobal('localStorage', { getItem: () => null });
  vi.stubGlobal('fetch', async () => Response.json({ code, detail: 'refused' }, { status }));
}

test('the settings of the old node are quoted for a shell', () => {
  const join_arguments = ['--install-hypervisor', '--set', 'reboot.command=["sh", "-c", "echo \'$HOME\'"]'];
  expect(joinCommand('holm-join-1.abc', { name: 'n2', witness: false }, { join_arguments, left_out: [] })).toBe(
    `holmd join holm-join-1.abc --name n2 --start --install-hypervisor --set 'reboot.command=["sh", "-c", "echo '\\''$HOME'\\''"]'`,
  );
});

test('a witness is replaced by a witness', () => {
  expect(joinCommand('t', { name: 'w', witness: true }, { join_arguments: [], left_out: [] })).toBe(
    'holmd join t --name w --witness --start',
  );
});

test('an earlier release leaves out all settings', async () => {
  refuseWith(404, 'no_such_route');
  expect(await readSetup(2)).toEqual({ join_arguments: [], left_out: [expect.stringContaining('[ups]')] });
});

test('other failures do not drop the settings silently', async () => {
  refuseWith(503, 'unavailable');
  await expect(readSetup(2)).rejects.toMatchObject({ code: 'unavailable' });
});

test('the command for a spare names the node and the cell', () => {
  expect(adoptCommand('')).toBe('holm node adopt CODE --replace NODE --confirm-node-off');
  expect(inCell(adoptCommand('n2'), 'harbour')).toBe(
    'holm --in-cell harbour node adopt CODE --replace n2 --confirm-node-off',
  );
});
