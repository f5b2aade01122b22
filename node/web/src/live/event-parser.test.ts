import { expect, test } from 'vitest';
import { frameParser } from './event-parser';

const STREAM = 'id: 22\n\n:\n\nevent: vm\ndata: {"a":\ndata: 1}\nid: 23\n\ndata: unfinished';

test('frames do not depend on where the stream is cut', () => {
  for (let cut = 0; cut <= STREAM.length; cut += 1) {
    const parse = frameParser();
    expect([...parse(STREAM.slice(0, cut)), ...parse(STREAM.slice(cut))]).toEqual([
      { id: '22' },
      { event: 'vm', data: '{"a":\n1}', id: '23' },
    ]);
  }
});
